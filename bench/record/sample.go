package record

import (
	"fmt"
	"strings"

	"millrace/loadgen/result"
)

// Sample is one run of one load on one variant.
type Sample struct {
	Load    string             `json:"load"`
	Variant string             `json:"variant"`
	Round   int                `json:"round"`
	Command string             `json:"command,omitempty"` // as it can be typed
	Awake   bool               `json:"awake,omitempty"`   // idle processors were kept from halting
	Run     *result.Run        `json:"run,omitempty"`
	Figures map[string]float64 `json:"figures,omitempty"` // what is no figure of a Run

	Disturbed string `json:"disturbed,omitempty"` // by what
	Failed    string `json:"failed,omitempty"`    // why there are no figures
	// Reports of free pages to the hypervisor while the client ran; each can stop the disk. The run counts all the
	// same: the memory may have been its own broker's.
	Reports int64 `json:"free_page_reports,omitempty"`
}

// Void says why its latencies mean nothing; "" when they do.
func (s *Sample) Void() string {
	if s.Run == nil {
		return ""
	}
	return s.Run.Void
}

// heldRate is the share of the rate that must be acknowledged, as in a sweep's steps.
const heldRate = 0.98

// Behind says that the broker did not answer what was due in the time, or not at the rate.
func (s *Sample) Behind() bool {
	r := s.Run
	return r != nil && (r.Partial != "" || r.Acked > 0 && float64(r.Acked) < heldRate*r.Rate*r.Seconds)
}

// counts says whether the sample may be half of a pair (C4).
func (s *Sample) counts() bool { return s.Failed == "" && s.Disturbed == "" }

const (
	mostForeign = 0.05 // of a core
	mostSteal   = 0.01 // of all cores
)

// Disturb adds what disturbed another part of the run; "" is nothing.
func (s *Sample) Disturb(by string) {
	if s.Disturbed != "" && by != "" {
		s.Disturbed += "; "
	}
	s.Disturbed += by
}

// Disturbance says what else the machine did while something was measured; "" is little enough.
func Disturbance(m *result.Machine, seconds float64) string {
	if m == nil || seconds <= 0 {
		return ""
	}
	var why []string
	if share := m.Foreign / seconds; share > mostForeign {
		why = append(why, fmt.Sprintf("other processes took %.2f cores", share))
	}
	if share := m.Steal / seconds / float64(max(1, m.Cores)); share > mostSteal {
		why = append(why, fmt.Sprintf("the hypervisor took %.1f %%", share*100))
	}
	return strings.Join(why, ", ")
}

// slim takes out of a run what is large and not needed here: the intervals' histograms.
func slim(r *result.Run) {
	for i := range r.Intervals {
		for kind, w := range r.Intervals[i].Latencies {
			w.Histogram = ""
			r.Intervals[i].Latencies[kind] = w
		}
	}
}

// Figure is something that is measured, in a group of figures that share a picture.
type Figure struct {
	Name, Group, Unit string
	More              bool // more is better
	Latency           bool
	of                func(*Sample) float64
}

// Of is the figure of a sample; 0: it has none.
func (f *Figure) Of(s *Sample) float64 {
	if v, given := s.Figures[f.Name]; given || s.Run == nil || f.of == nil {
		return v
	}
	return f.of(s)
}

// Groups of figures.
const (
	Cost       = "Cost"
	Throughput = "Throughput"
	Latency    = "Latency"
	Footprint  = "Memory, idle cost, starts"
)

// Names of figures.
const (
	CPUPerMillion = "broker's CPU per million messages"
	CPUPerGB      = "broker's CPU per GB"
	MachinePerGB  = "machine's CPU per GB, client left out"
	Cores         = "broker's CPU"
	Messages      = "messages"
	Bytes         = "bytes"
	P50           = "p50 of acknowledgements"
	P99           = "p99 of acknowledgements"
	P999          = "p99.9 of acknowledgements"
	EndToEnd50    = "p50 end to end"
	EndToEnd99    = "p99 end to end"
	EndToEnd999   = "p99.9 end to end"
	Resident      = "resident memory"
	IdleCPU       = "CPU when idle"
	Descriptors   = "open descriptors"
	Stop          = "SIGTERM to the end"
	StartClean    = "start to first message"
	StartKilled   = "start after kill -9"
	OffsetsBehind = "committed offsets there, after the first answer"
	Creation      = "creation of the partitions"
	Lookup50      = "p50 of lookups"
	Lookup99      = "p99 of lookups"
	FirstLookup   = "first lookup in a segment"
	Joining       = "10 000 members join and have their partitions"
	Heartbeats    = "CPU with heartbeats of 10 000 members"
	Commits       = "commits of an offset per second of the broker's CPU"
	WideCommits   = "commits of eight offsets per second of the broker's CPU"
	Handshakes    = "TLS handshakes per second of the broker's CPU"
	ManyShare     = "throughput over many ÷ over six"
	SpreadShare   = "throughput over 10 000 ÷ over 8"
	Beside        = "p99 beside a reader of old data ÷ alone"
	OldBytes      = "old data read"
	OldCost       = "broker's CPU per GB of old data"
	MemoryPerGB   = "memory used for the first time, per GB"

	AfterStart      = "longest acknowledgement at full speed after a clean start"
	BesideRoll      = "longest acknowledgement at full speed while all partitions roll"
	BesideRetention = "p99 while retention empties all partitions of another topic"
	BesideDeletion  = "p99 while another topic is deleted"

	Transactions = "transactions"
	TxnCost      = "broker's CPU per thousand transactions"
	TxnP50       = "p50 of transactions, first message to commit"
	TxnP99       = "p99 of transactions, first message to commit"
	TxnCommits   = "group commits per transaction"

	FreshCost      = "broker's CPU per GB, from a fresh start"
	SteadyCost     = "broker's CPU per GB, in steady memory"
	FreshMemory    = "memory used for the first time per GB, from a fresh start"
	SteadyMemory   = "memory used for the first time per GB, in steady memory"
	FreshShare     = "CPU per GB from a fresh start ÷ steady"
	FreshResident  = "resident after the first data"
	SteadyResident = "resident in steady memory"
	Pass1Cost      = "broker's CPU per GB, first pass"
	Pass2Cost      = "broker's CPU per GB, second pass"
	Pass3Cost      = "broker's CPU per GB, third pass"
	Pass1Bytes     = "bytes, first pass"
	Pass2Bytes     = "bytes, second pass"
	Pass3Bytes     = "bytes, third pass"
)

// Figures are all that are known.
var Figures = []Figure{
	{CPUPerMillion, Cost, "CPU-s", false, false, func(s *Sample) float64 {
		return s.Run.Broker.PerMillion(s.Run.Messages())
	}},
	{CPUPerGB, Cost, "CPU-s", false, false, func(s *Sample) float64 {
		return s.Run.Broker.PerGB(moved(s.Run))
	}},
	{MachinePerGB, Cost, "CPU-s", false, false, func(s *Sample) float64 {
		if s.Run.Machine == nil || s.Run.Generator == nil || moved(s.Run) == 0 {
			return 0
		}
		return (s.Run.Machine.Busy - s.Run.Generator.CPUSeconds) / float64(moved(s.Run)) * 1e9
	}},
	{Cores, Cost, "cores", false, false, func(s *Sample) float64 {
		if s.Run.Broker == nil || s.Run.Broker.Seconds <= 0 {
			return 0
		}
		return s.Run.Broker.CPUSeconds / s.Run.Broker.Seconds
	}},
	{Messages, Throughput, "rate", true, false, func(s *Sample) float64 {
		return float64(s.Run.Messages()) / s.Run.Seconds
	}},
	{Bytes, Throughput, "byterate", true, false, func(s *Sample) float64 {
		return float64(moved(s.Run)) / s.Run.Seconds
	}},
	{P50, Latency, "us", false, true, quantile(0.5, result.Response, result.Service)},
	{P99, Latency, "us", false, true, quantile(0.99, result.Response, result.Service)},
	{P999, Latency, "us", false, true, quantile(0.999, result.Response, result.Service)},
	{EndToEnd50, Latency, "us", false, true, quantile(0.5, result.EndToEnd)},
	{EndToEnd99, Latency, "us", false, true, quantile(0.99, result.EndToEnd)},
	{EndToEnd999, Latency, "us", false, true, quantile(0.999, result.EndToEnd)},
	{Resident, Footprint, "bytes", false, false, func(s *Sample) float64 {
		if s.Run.Broker == nil {
			return 0
		}
		return float64(s.Run.Broker.RSS)
	}},
	{IdleCPU, Footprint, "cores", false, false, nil},
	{Descriptors, Footprint, "", false, false, nil},
	{Stop, Footprint, "seconds", false, false, nil},
	{StartClean, Footprint, "seconds", false, false, nil},
	{StartKilled, Footprint, "seconds", false, false, nil},
	{OffsetsBehind, Footprint, "seconds", false, false, nil},
	{Creation, Footprint, "seconds", false, false, nil},
	{Joining, Footprint, "seconds", false, false, nil},
	{Heartbeats, Footprint, "cores", false, false, nil},
	{Commits, Throughput, "", true, false, nil},
	{WideCommits, Throughput, "", true, false, nil},
	{Handshakes, Throughput, "", true, false, nil},
	{ManyShare, Throughput, "", true, false, nil},
	{SpreadShare, Throughput, "", true, false, nil},
	{Beside, Latency, "", false, true, nil},
	{Lookup50, Latency, "us", false, true, nil},
	{Lookup99, Latency, "us", false, true, nil},
	{FirstLookup, Latency, "us", false, true, nil},
	{AfterStart, Latency, "us", false, true, nil},
	{BesideRoll, Latency, "us", false, true, nil},
	{BesideRetention, Latency, "us", false, true, nil},
	{BesideDeletion, Latency, "us", false, true, nil},
	{OldBytes, Throughput, "byterate", true, false, nil},
	{OldCost, Cost, "CPU-s", false, false, nil},
	{MemoryPerGB, Footprint, "bytes", false, false, func(s *Sample) float64 {
		if s.Run.Broker == nil || moved(s.Run) == 0 {
			return 0
		}
		return float64(s.Run.Broker.Work[result.FreshBytes]) / float64(moved(s.Run)) * 1e9
	}},
	{Transactions, Throughput, "rate", true, false, func(s *Sample) float64 {
		return float64(ended(s.Run)) / s.Run.Seconds
	}},
	{TxnCost, Cost, "CPU-s", false, false, func(s *Sample) float64 {
		return s.Run.Broker.PerMillion(ended(s.Run)) / 1000
	}},
	{TxnP50, Latency, "us", false, true, quantile(0.5, result.Commit)},
	{TxnP99, Latency, "us", false, true, quantile(0.99, result.Commit)},
	{TxnCommits, Cost, "", false, false, func(s *Sample) float64 {
		if s.Run.Broker == nil || ended(s.Run) == 0 {
			return 0
		}
		return float64(s.Run.Broker.Work[result.GroupCommits]) / float64(ended(s.Run))
	}},
	{FreshCost, Cost, "CPU-s", false, false, nil},
	{SteadyCost, Cost, "CPU-s", false, false, nil},
	{FreshMemory, Footprint, "bytes", false, false, nil},
	{SteadyMemory, Footprint, "bytes", false, false, nil},
	{FreshShare, Cost, "", false, false, nil},
	{FreshResident, Footprint, "bytes", false, false, nil},
	{SteadyResident, Footprint, "bytes", false, false, nil},
	{Pass1Cost, Cost, "CPU-s", false, false, nil},
	{Pass2Cost, Cost, "CPU-s", false, false, nil},
	{Pass3Cost, Cost, "CPU-s", false, false, nil},
	{Pass1Bytes, Throughput, "byterate", true, false, nil},
	{Pass2Bytes, Throughput, "byterate", true, false, nil},
	{Pass3Bytes, Throughput, "byterate", true, false, nil},
}

// Find is the figure of a name; nil: there is none.
func Find(name string) *Figure {
	for i := range Figures {
		if Figures[i].Name == name {
			return &Figures[i]
		}
	}
	return nil
}

// moved are the bytes of record batches in both directions.
func moved(r *result.Run) int64 { return r.AckedBytes + r.ReceivedBytes }

// ended are the transactions of a run.
func ended(r *result.Run) int64 { return r.Transactions + r.Aborted }

// quantile is one of the first kind of latency that the run has; 0 where too few samples stand
// behind it.
func quantile(q float64, kinds ...result.Kind) func(*Sample) float64 {
	return func(s *Sample) float64 {
		for _, kind := range kinds {
			l, given := s.Run.Latencies[kind]
			if !given {
				continue
			}
			micros, _ := l.At(q)
			return micros
		}
		return 0
	}
}
