// Command small lets the simulation, which has a few logs and megabytes, reach what the broker does among thousands
// and with terabytes: work in several turns, full queues, caches that overflow.
//
// Not its job: running it (make sim-small). The product has no option for any of this.
//
// Data in: the tree, from its root. Data out: an overlay for the go command, in which constants have smaller values.
package main
