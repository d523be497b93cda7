package admin

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/engine/request"
	"millrace/protocol"
	"millrace/raftmeta"
)

// Values of UpgradeType.
const (
	upgrade         = 1
	unsafeDowngrade = 3
)

// UpdateFeatures finalizes levels that all brokers have: all that are asked for, or none (KIP-584, KIP-1022).
func (k *Cluster) UpdateFeatures(rq *request.Request, req *kmsg.UpdateFeaturesRequest) {
	resp := kmsg.NewPtrUpdateFeaturesResponse()
	refuse := func(it raftmeta.Item) {
		it.Message = "The update failed for all features since the following feature had an error: " + it.Message
		resp.ErrorCode, resp.ErrorMessage = errorOf(it)
		resp.Results = nil
	}
	var cmd raftmeta.SetFeatures
	for _, u := range req.FeatureUpdates {
		if rq.Version == 0 {
			if u.UpgradeType = upgrade; u.AllowDowngrade {
				u.UpgradeType++
			}
		}
		if why := k.mayUpdate(&u); why != "" {
			refuse(raftmeta.Item{Code: protocol.InvalidUpdateVersion,
				Message: fmt.Sprintf("Invalid update version %d for feature %s. %s", u.MaxVersionLevel, u.Feature,
					why)})
			rq.Answer(resp)
			return
		}
		cmd.Features = append(cmd.Features, raftmeta.Feature{Name: u.Feature, Level: u.MaxVersionLevel})
		resp.Results = append(resp.Results, kmsg.UpdateFeaturesResponseResult{Feature: u.Feature})
	}
	k.decide(cmd, len(cmd.Features), req.ValidateOnly, func(_ *raftmeta.Image, _ int, it raftmeta.Item) {
		if it.Code != protocol.None {
			refuse(it)
		}
	}, func() { rq.Answer(resp) })
}

func (k *Cluster) mayUpdate(u *kmsg.UpdateFeaturesRequestFeatureUpdate) (why string) {
	img, level := k.core.Image(), u.MaxVersionLevel
	var has kmsg.ApiVersionsResponseSupportedFeature
	for _, f := range supported(img.Clustered()) {
		if f.Name == u.Feature {
			has = f
		}
	}
	switch now := img.Feature(u.Feature); {
	case u.UpgradeType < upgrade || u.UpgradeType > unsafeDowngrade:
		return "The controller does not support the given upgrade type."
	case level < has.MinVersion || level > has.MaxVersion:
		return fmt.Sprintf("Local controller %d only supports versions %d-%d", k.Node, has.MinVersion, has.MaxVersion)
	case level < now && u.UpgradeType == upgrade:
		return "Can't downgrade the version of this feature without setting the upgrade type to either safe or " +
			"unsafe downgrade."
	case level > now && u.UpgradeType != upgrade:
		return "Can't downgrade to a newer version."
	case level < now && (u.Feature != "transaction.version" || level == 0):
		return "What a level has turned on cannot be turned off here."
	}
	return ""
}
