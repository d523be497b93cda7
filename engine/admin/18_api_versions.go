package admin

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/engine/request"
	"millrace/protocol"
	"millrace/raftmeta"
)

// supportedFeatures is what this program could finalize: the release profile of Kafka
// 4.3.1, as far as it is served. Clients go by what is finalized.
var supportedFeatures = []kmsg.ApiVersionsResponseSupportedFeature{
	{Name: "group.version", MinVersion: 0, MaxVersion: 1},
	{Name: "kraft.version", MinVersion: 0, MaxVersion: 1},
	{Name: "metadata.version", MinVersion: 7, MaxVersion: 30},
	{Name: "share.version", MinVersion: 0, MaxVersion: 1},
	{Name: "transaction.version", MinVersion: 0, MaxVersion: 2},
	{Name: "streams.version", MinVersion: 0, MaxVersion: 1},
}

// Features are the levels that a new cluster finalizes: what this program can do.
func Features() []raftmeta.Feature {
	return []raftmeta.Feature{
		{Name: "group.version", Level: 1}, {Name: "kraft.version", Level: 1}, {Name: "metadata.version", Level: 30},
		{Name: "share.version", Level: 1}, {Name: "streams.version", Level: 1}, {Name: "transaction.version", Level: 2},
	}
}

// rules is the newest level of raftmeta.Rules.
const rules = raftmeta.EmptyRules

// ClusterFeatures are those of brokers that have peers.
func ClusterFeatures() []raftmeta.Feature {
	return append(Features(), raftmeta.Feature{Name: raftmeta.Rules, Level: rules},
		raftmeta.Feature{Name: eligibleLeaders, Level: 1})
}

const eligibleLeaders = "eligible.leader.replicas.version"

// supported is what a broker with peers, or without, could finalize.
func supported(clustered bool) []kmsg.ApiVersionsResponseSupportedFeature {
	if !clustered {
		return supportedFeatures
	}
	return slices.Concat(supportedFeatures, []kmsg.ApiVersionsResponseSupportedFeature{
		{Name: eligibleLeaders, MaxVersion: 1}, {Name: raftmeta.Rules, MaxVersion: rules}})
}

// Supports is what a broker tells its cluster of that.
func Supports() (list []raftmeta.FeatureRange) {
	for _, f := range supported(true) {
		list = append(list, raftmeta.FeatureRange{Name: f.Name, Min: f.MinVersion, Max: f.MaxVersion})
	}
	return list
}

// ApiVersions says which requests are answered, in which versions.
func (k *Cluster) ApiVersions(rq *request.Request, req *kmsg.ApiVersionsRequest) {
	resp := kmsg.NewPtrApiVersionsResponse()
	resp.FinalizedFeaturesEpoch = -1
	if !protocol.VersionsOf(rq.Key).Has(rq.Version) {
		// Newer than ours: answered in the form of version 0, so that the client can ask again (KIP-511).
		rq.Version, resp.ErrorCode = 0, int16(protocol.UnsupportedVersion)
		resp.ApiKeys = []kmsg.ApiVersionsResponseApiKey{apiRow(rq.Key)}
		rq.Answer(resp)
		return
	}
	if rq.Version >= 3 && !(softwareName(req.ClientSoftwareName) && softwareName(req.ClientSoftwareVersion)) {
		resp.ErrorCode = int16(protocol.InvalidRequest)
		rq.Answer(resp)
		return
	}
	if k.served == nil {
		for key := range protocol.Key(protocol.KeyCount) {
			if k.Rules[key].Served {
				k.served = append(k.served, apiRow(key))
			}
		}
	}
	resp.ApiKeys = k.served
	addFeatures(resp, rq.Version, k.core.Image())
	rq.Answer(resp)
}

func apiRow(k protocol.Key) kmsg.ApiVersionsResponseApiKey {
	row := kmsg.NewApiVersionsResponseApiKey()
	v := protocol.VersionsOf(k)
	row.ApiKey, row.MinVersion, row.MaxVersion = int16(k), v.Min, v.Max
	if k == protocol.Produce {
		row.MinVersion = protocol.ProduceAdvertisedMin
	}
	return row
}

func addFeatures(resp *kmsg.ApiVersionsResponse, version int16, img *raftmeta.Image) {
	if version < 3 {
		return
	}
	for _, f := range supported(img.Clustered()) {
		if f.MinVersion > 0 || version >= 4 { // clients of version 3 cannot read a 0 here
			resp.SupportedFeatures = append(resp.SupportedFeatures, f)
		}
	}
	resp.FinalizedFeaturesEpoch = int64(img.Index())
	for _, f := range img.Features() {
		if f.Name == "kraft.version" && !img.Clustered() {
			continue // as in a Kafka whose voters are fixed
		}
		row := kmsg.NewApiVersionsResponseFinalizedFeature()
		row.Name, row.MaxVersionLevel, row.MinVersionLevel = f.Name, f.Level, f.Level
		resp.FinalizedFeatures = append(resp.FinalizedFeatures, row)
	}
}

// softwareName is Kafka's pattern: letters and digits, with dots and dashes inside.
func softwareName(s string) bool {
	for i := range len(s) {
		b := s[i]
		alnum := b >= 'a' && b <= 'z' || b >= 'A' && b <= 'Z' || b >= '0' && b <= '9'
		inside := i > 0 && i < len(s)-1 && (b == '.' || b == '-')
		if !alnum && !inside {
			return false
		}
	}
	return s != ""
}
