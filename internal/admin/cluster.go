package admin

import "millrace/internal/admin/status"

// cluster tells of replicas and the quorum. Where Kafka has a figure it has Kafka's name and meaning: what is about the
// whole cluster comes from the controller and is 0 elsewhere, so that a sum over the brokers is right.
func (e *emitter) cluster(s *status.Snapshot) {
	b, c := &s.Broker, &s.Broker.Cluster
	for name, n := range map[string]int{
		"partitioncount": len(s.Partitions), "leadercount": c.Leads, "underreplicatedpartitions": c.UnderReplicated,
		"underminisrpartitioncount": c.UnderMin, "atminisrpartitioncount": c.AtMin,
		"reassigningpartitions": c.Reassigning, "offlinereplicacount": b.OfflineLogs,
	} {
		e.gauge(kafkaReplicas+name, helpKafka, float64(n))
	}
	offline := c.Offline
	if b.Brokers <= 1 { // nobody else could lead what is set aside
		offline += b.OfflineLogs
	}
	for name, n := range map[string]int{
		"activecontrollercount": 1, "offlinepartitionscount": offline, "globaltopiccount": b.Topics,
		"globalpartitioncount": c.Partitions, "preferredreplicaimbalancecount": c.Displaced,
		"activebrokercount": c.Active, "fencedbrokercount": c.Fenced,
	} {
		if !b.Controller {
			n = 0
		}
		e.gauge(kafkaController+name, helpKafka, float64(n))
	}
	e.gauge("millrace_raft_leader", "Node that leads the metadata quorum, -1: none is known.", float64(c.Leader))
	e.gauge("millrace_raft_term", "Grows with every election of the metadata quorum.", float64(c.Term))
	e.gauge("millrace_raft_last_index", "Last entry of the metadata log here.", float64(c.Last))
	e.gauge("millrace_raft_commit_index", "Last entry that is known to be agreed.", float64(c.Committed))
	e.gauge("millrace_raft_voters", "Members of the metadata quorum that have a vote.", float64(c.Voters))
	e.gauge("millrace_clock_offset_seconds", "How far this broker's clock is ahead of what most brokers' have reached.",
		float64(c.ClockAhead)/1000)
	e.replicas(s)
}

func (e *emitter) replicas(s *status.Snapshot) {
	sum := func(name, help string, of func(r *status.Replicas) uint64) {
		n := uint64(0)
		for i := range s.Cores {
			n += of(&s.Cores[i].Replicas)
		}
		e.counter(name, help, float64(n))
	}
	sum(kafkaReplicas+"isrshrinks_total", helpKafka, func(r *status.Replicas) uint64 { return r.Shrinks })
	sum(kafkaReplicas+"isrexpands_total", helpKafka, func(r *status.Replicas) uint64 { return r.Expands })
	sum(kafkaReplicas+"failedisrupdates_total", helpKafka, func(r *status.Replicas) uint64 { return r.Refused })
	sum(kafkaTopic+"replicationbytesin_total", helpKafka, func(r *status.Replicas) uint64 { return r.BytesIn })
	sum(kafkaTopic+"replicationbytesout_total", helpKafka, func(r *status.Replicas) uint64 { return r.BytesOut })
	sum("kafka_controller_controllerstats_uncleanleaderelections_total", helpKafka,
		func(r *status.Replicas) uint64 { return r.Unclean })
	sum("millrace_leader_elections_total", "Leader epochs that partitions began here.",
		func(r *status.Replicas) uint64 { return r.Elections })
	sum("millrace_replica_truncations_total", "Replicas that were cut back or emptied.",
		func(r *status.Replicas) uint64 { return r.Truncations })
	var records, bytes int64
	seconds := 0.0
	for i := range s.Partitions {
		p := &s.Partitions[i]
		records, bytes, seconds = max(records, p.ReplicaLag), bytes+p.ReplicaLagBytes, max(seconds, p.ReplicaLagTime)
	}
	e.gauge("millrace_replica_max_lag_records", "The most that a follower of this broker is behind.", float64(records))
	e.gauge("millrace_replica_max_lag_seconds", "The longest that one has been.", seconds)
	e.gauge("millrace_replica_lag_bytes", "What their slowest followers lack of the partitions led here.",
		float64(bytes))
}
