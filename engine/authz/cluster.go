package authz

import (
	"slices"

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

// itemized refuses a request without a right on the cluster, where the answer has to say so of every item.
func itemized[R kmsg.Response](c check, op acl.Operation, fill func(resp R, why *string)) kmsg.Response {
	if !c.lacksCluster(op) {
		return nil
	}
	resp := c.rq.Message.ResponseKind()
	fill(resp.(R), words(clusterDenied))
	return resp
}

func listReassignments(c check, req *kmsg.ListPartitionReassignmentsRequest) kmsg.Response {
	return itemized(c, acl.Describe, func(resp *kmsg.ListPartitionReassignmentsResponse, why *string) {
		resp.ErrorCode, resp.ErrorMessage = clusterDenied, why
		for _, t := range req.Topics {
			rt := add(&resp.Topics)
			rt.Topic = t.Topic
			for _, p := range t.Partitions {
				add(&rt.Partitions).Partition = p
			}
		}
	})
}

func reassign(c check, req *kmsg.AlterPartitionAssignmentsRequest) kmsg.Response {
	return itemized(c, acl.Alter, func(resp *kmsg.AlterPartitionAssignmentsResponse, why *string) {
		resp.ErrorCode, resp.ErrorMessage = clusterDenied, why
		for _, t := range req.Topics {
			rt := add(&resp.Topics)
			rt.Topic = t.Topic
			for _, p := range t.Partitions {
				rp := add(&rt.Partitions)
				rp.Partition, rp.ErrorCode, rp.ErrorMessage = p.Partition, clusterDenied, why
			}
		}
	})
}

func electLeaders(c check, req *kmsg.ElectLeadersRequest) kmsg.Response {
	return itemized(c, acl.Alter, func(resp *kmsg.ElectLeadersResponse, why *string) {
		resp.ErrorCode = clusterDenied
		for _, t := range req.Topics {
			rt := add(&resp.Topics)
			rt.Topic = t.Topic
			for _, p := range t.Partitions {
				rp := add(&rt.Partitions)
				rp.Partition, rp.ErrorCode, rp.ErrorMessage = p, clusterDenied, why
			}
		}
	})
}

func alterLogDirs(c check, req *kmsg.AlterReplicaLogDirsRequest) kmsg.Response {
	return itemized(c, acl.Alter, func(resp *kmsg.AlterReplicaLogDirsResponse, _ *string) {
		for _, dir := range req.Dirs {
			for _, t := range dir.Topics {
				rt := add(&resp.Topics)
				rt.Topic = t.Topic
				for _, p := range t.Partitions {
					rp := add(&rt.Partitions)
					rp.Partition, rp.ErrorCode = p, clusterDenied
				}
			}
		}
	})
}

func createACLs(c check, req *kmsg.CreateACLsRequest) kmsg.Response {
	return itemized(c, acl.Alter, func(resp *kmsg.CreateACLsResponse, why *string) {
		for range req.Creations {
			r := add(&resp.Results)
			r.ErrorCode, r.ErrorMessage = clusterDenied, why
		}
	})
}

func deleteACLs(c check, req *kmsg.DeleteACLsRequest) kmsg.Response {
	return itemized(c, acl.Alter, func(resp *kmsg.DeleteACLsResponse, why *string) {
		for range req.Filters {
			r := add(&resp.Results)
			r.ErrorCode, r.ErrorMessage = clusterDenied, why
		}
	})
}

func describeUsers(c check, req *kmsg.DescribeUserSCRAMCredentialsRequest) kmsg.Response {
	return itemized(c, acl.Describe, func(resp *kmsg.DescribeUserSCRAMCredentialsResponse, _ *string) {
		resp.ErrorCode = clusterDenied
		for range req.Users {
			add(&resp.Results).ErrorCode = clusterDenied
		}
	})
}

func alterUsers(c check, req *kmsg.AlterUserSCRAMCredentialsRequest) kmsg.Response {
	return itemized(c, acl.Alter, func(resp *kmsg.AlterUserSCRAMCredentialsResponse, why *string) {
		var users []string
		for _, u := range req.Deletions {
			users = append(users, u.Name)
		}
		for _, u := range req.Upsertions {
			users = append(users, u.Name)
		}
		slices.Sort(users)
		for _, user := range slices.Compact(users) {
			r := add(&resp.Results)
			r.User, r.ErrorCode, r.ErrorMessage = user, clusterDenied, why
		}
	})
}

func alterQuotas(c check, req *kmsg.AlterClientQuotasRequest) kmsg.Response {
	return itemized(c, acl.AlterConfigs, func(resp *kmsg.AlterClientQuotasResponse, why *string) {
		for _, e := range req.Entries {
			r := add(&resp.Entries)
			r.ErrorCode, r.ErrorMessage = clusterDenied, why
			for _, part := range e.Entity {
				rp := add(&r.Entity)
				rp.Type, rp.Name = part.Type, part.Name
			}
		}
	})
}
