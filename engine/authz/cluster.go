package authz

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/raftmeta"
	"millrace/raftmeta/acl"
)

// guardian is the type of resource whose ACLs say who may have configs of a type.
func guardian(t kmsg.ConfigResourceType) acl.ResourceType {
	switch raftmeta.ResourceType(t) {
	case raftmeta.ResourceTopic:
		return acl.Topic
	case raftmeta.ResourceGroup:
		return acl.Group
	}
	return acl.Cluster
}

func (c check) lacksConfigs(op acl.Operation, t kmsg.ConfigResourceType, name string) bool {
	if guardian(t) == acl.Cluster {
		name = acl.ClusterName
	}
	return c.lacks(op, guardian(t), name)
}

func describeConfigs(c check, req *kmsg.DescribeConfigsRequest) kmsg.Response {
	denied := strike(&req.Resources, func(i int) bool {
		return c.lacksConfigs(acl.DescribeConfigs, req.Resources[i].ResourceType, req.Resources[i].ResourceName)
	})
	return amend(c, func(resp *kmsg.DescribeConfigsResponse) {
		for _, r := range denied {
			rr, code := add(&resp.Resources), codeOf(guardian(r.ResourceType))
			rr.ResourceType, rr.ResourceName = r.ResourceType, r.ResourceName
			rr.ErrorCode, rr.ErrorMessage = code, words(code)
		}
	})
}

func alterConfigs(c check, req *kmsg.AlterConfigsRequest) kmsg.Response {
	denied := strike(&req.Resources, func(i int) bool {
		return c.lacksConfigs(acl.AlterConfigs, req.Resources[i].ResourceType, req.Resources[i].ResourceName)
	})
	return amend(c, func(resp *kmsg.AlterConfigsResponse) {
		for _, r := range denied {
			rr, code := add(&resp.Resources), codeOf(guardian(r.ResourceType))
			rr.ResourceType, rr.ResourceName = r.ResourceType, r.ResourceName
			rr.ErrorCode, rr.ErrorMessage = code, words(code)
		}
	})
}

func editConfigs(c check, req *kmsg.IncrementalAlterConfigsRequest) kmsg.Response {
	denied := strike(&req.Resources, func(i int) bool {
		return c.lacksConfigs(acl.AlterConfigs, req.Resources[i].ResourceType, req.Resources[i].ResourceName)
	})
	return amend(c, func(resp *kmsg.IncrementalAlterConfigsResponse) {
		for _, r := range denied {
			rr, code := add(&resp.Resources), codeOf(guardian(r.ResourceType))
			rr.ResourceType, rr.ResourceName = r.ResourceType, r.ResourceName
			if rr.ErrorCode = code; r.ResourceType != kmsg.ConfigResourceTypeBrokerLogger {
				rr.ErrorMessage = words(code)
			}
		}
	})
}

func describeCluster(c check, _ *kmsg.DescribeClusterRequest) kmsg.Response {
	return amend(c, func(resp *kmsg.DescribeClusterResponse) {
		c.narrow(&resp.ClusterAuthorizedOperations, acl.Cluster, acl.ClusterName)
	})
}

func describeUsers(c check, req *kmsg.DescribeUserSCRAMCredentialsRequest) kmsg.Response {
	if !c.lacksCluster(acl.Describe) {
		return nil
	}
	resp := &kmsg.DescribeUserSCRAMCredentialsResponse{ErrorCode: clusterDenied}
	for range req.Users {
		add(&resp.Results).ErrorCode = clusterDenied
	}
	return resp
}

// describeQuotas is refused without words, as by Kafka.
func describeQuotas(c check, _ *kmsg.DescribeClientQuotasRequest) kmsg.Response {
	return c.need(acl.DescribeConfigs, acl.Cluster, acl.ClusterName)
}
