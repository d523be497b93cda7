package hraft

import (
	"net"

	"millrace/protocol"
	"millrace/raftmeta"
	"millrace/raftmeta/peerport"
)

// DialConsole connects to Cluster.Console of another broker. It blocks.
func (n *Node) DialConsole(to protocol.NodeID) (net.Conn, error) {
	b := n.Image().Broker(to)
	if b == nil {
		return nil, protocol.BrokerIdNotRegistered
	}
	return n.dial(serverOf(to, b.Directory).ID, peerport.Console, raftmeta.Route{})
}
