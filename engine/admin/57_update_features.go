package admin

import (
	"fmt"
	"slices"
	"strings"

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
	slices.SortStableFunc(req.FeatureUpdates, func(a, b kmsg.UpdateFeaturesRequestFeatureUpdate) int {
		return strings.Compare(a.Feature, b.Feature)
	})
	for _, u := range req.FeatureUpdates {
		if rq.Version == 0 {
			if u.UpgradeType = upgrade; u.AllowDowngrade {
				u.UpgradeType++
			}
		}
		if why := k.mayUpdate(&u); why != "" {
			refuse(raftmeta.Item{Code: protocol.InvalidUpdateVersion, Message: why})
			rq.Answer(resp)
			return
		}
		cmd.Features = append(cmd.Features, raftmeta.Feature{Name: u.Feature, Level: u.MaxVersionLevel})
		resp.Results = append(resp.Results,
			kmsg.UpdateFeaturesResponseResult{Feature: u.Feature, ErrorMessage: new(protocol.None.String())})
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
	name := request.Short(u.Feature)
	switch now := img.Feature(u.Feature); {
	case u.UpgradeType < upgrade || u.UpgradeType > unsafeDowngrade:
		why = "The controller does not support the given upgrade type."
	case level < 0:
		why = "A feature version cannot be less than 0."
	case has.Name == "" && level == 0:
		why = "Feature " + name + " not found."
	case has.Name == "":
		why = fmt.Sprintf("Local controller %d does not support this feature.", k.Node)
	case level < has.MinVersion || level > has.MaxVersion:
		why = fmt.Sprintf("Local controller %d only supports versions %d-%d", k.Node, has.MinVersion, has.MaxVersion)
	case level < now && u.UpgradeType == upgrade:
		why = "Can't downgrade the version of this feature without setting the upgrade type to either safe or " +
			"unsafe downgrade."
	case level > now && u.UpgradeType != upgrade:
		why = "Can't downgrade to a newer version."
	case level < now && name == "metadata.version":
		why = "Refusing to perform the requested downgrade because it might delete metadata information."
		if u.UpgradeType == unsafeDowngrade {
			why = "Unsafe metadata downgrade is not supported in this version."
		}
		return fmt.Sprintf("Unsupported metadata.version downgrade from %d to %d. %s", now, level, why)
	case level < now && (name != "transaction.version" || level == 0):
		why = "What a level has turned on cannot be turned off here."
	default:
		return ""
	}
	return fmt.Sprintf("Invalid update version %d for feature %s. %s", level, name, why)
}
