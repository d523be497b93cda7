package record

import (
	"encoding/binary"

	"millrace/engine/group/assign"
	"millrace/protocol"
)

// Kind says what a record speaks of: it is the version of its key.
type Kind int16

// Kinds that consumer groups have.
const (
	KindGroupEpoch        Kind = 3
	KindPartitionMetadata Kind = 4
	KindMember            Kind = 5
	KindTargetEpoch       Kind = 6
	KindTarget            Kind = 7
	KindCurrent           Kind = 8
	KindRegex             Kind = 16
)

// Key names what a record speaks of.
type Key struct {
	Kind  Kind
	Group string
	ID    string // of the member, or the regex; "" where the group itself is meant
}

// has says whether keys of the kind have an ID.
func (k Kind) hasID() bool {
	switch k {
	case KindMember, KindTarget, KindCurrent, KindRegex, KindShareMember, KindShareTarget, KindShareCurrent,
		KindStreamsMember, KindStreamsTarget, KindStreamsCurrent:
		return true
	}
	return false
}

// Known says whether the kind is one of consumer or share groups.
func (k Kind) Known() bool {
	return k >= KindGroupEpoch && k <= KindCurrent || k == KindRegex || k.ofShare()
}

// AppendTo appends the key's bytes. No request has a string beyond protocol.MaxString.
func (k Key) AppendTo(b []byte) []byte {
	b = binary.BigEndian.AppendUint16(b, uint16(k.Kind))
	b = append(binary.BigEndian.AppendUint16(b, uint16(len(k.Group))), k.Group...)
	if k.Kind.hasID() {
		b = append(binary.BigEndian.AppendUint16(b, uint16(len(k.ID))), k.ID...)
	}
	return b
}

// ReadKey reads a key of one of the known kinds.
func ReadKey(b []byte) (k Key, ok bool) {
	k, ok = readKey(b)
	return k, ok && k.Kind.Known()
}

func readKey(b []byte) (k Key, ok bool) {
	r := reader{b: b}
	k.Kind = Kind(r.i16())
	k.Group = r.short()
	if k.Kind.hasID() {
		k.ID = r.short()
	}
	return k, r.whole()
}

// Value is one of the types below.
type Value interface{ appendTo(b []byte) []byte }

// Encode is the value's bytes; nil is a tombstone.
func Encode(v Value) []byte {
	if v == nil {
		return nil
	}
	return v.appendTo([]byte{0, 0})
}

// Decode reads a value of a kind. It is not ok if it is damaged or of a newer version.
func Decode(k Kind, b []byte) (v Value, ok bool) {
	r := reader{b: b}
	if r.i16() != 0 || r.bad {
		return nil, false
	}
	switch k {
	case KindGroupEpoch:
		v = r.groupEpoch()
	case KindPartitionMetadata: // what it says is in the hash today
		return PartitionMetadata{}, true
	case KindMember:
		v = r.member()
	case KindTargetEpoch:
		v = r.targetEpoch()
	case KindTarget:
		t := &Target{assign.Normalize(r.topics(false).bare())}
		r.tags(nil)
		v = t
	case KindCurrent:
		v = r.current()
	case KindRegex:
		v = r.regex()
	default:
		if v = r.share(k); v == nil {
			return nil, false
		}
	}
	return v, r.whole()
}

// GroupEpoch is the group's: it rises with all that asks for a new target.
type GroupEpoch struct {
	Epoch int32
	Hash  int64 // of the subscribed topics (MetadataHash)
}

func (v *GroupEpoch) appendTo(b []byte) []byte {
	b = binary.BigEndian.AppendUint32(b, uint32(v.Epoch))
	return appendLongTag(b, v.Hash)
}

func (r *reader) groupEpoch() *GroupEpoch {
	v := &GroupEpoch{Epoch: r.i32()}
	r.tags(func(in *reader) { v.Hash = in.i64() })
	return v
}

// PartitionMetadata is what 4.0 kept of the subscribed topics.
type PartitionMetadata struct{}

func (PartitionMetadata) appendTo(b []byte) []byte { return append(b, 1, 0) } // no topics

// Member is who a member is and what it wants.
type Member struct {
	Instance         string // "": not static
	Rack             string
	ClientID         string
	ClientHost       string
	Topics           []string // subscribed by name, in order
	Regex            string   // "": none
	RebalanceTimeout int32    // milliseconds
	Assignor         string   // "": any
	Classic          *Classic // of a member that uses the classic protocol
}

// Classic is what a member of the classic protocol said when it joined.
type Classic struct {
	SessionTimeout int32 // milliseconds
	Protocols      []Protocol
}

// Metadata is what the member said for a protocol; not ok: it does not support it.
func (v *Classic) Metadata(protocol string) (b []byte, ok bool) {
	for i := range v.Protocols {
		if v.Protocols[i].Name == protocol {
			return v.Protocols[i].Metadata, true
		}
	}
	return nil, false
}

// Protocol is one that a classic member supports.
type Protocol struct {
	Name     string
	Metadata []byte
}

func (v *Member) appendTo(b []byte) []byte {
	b = appendOptional(b, v.Instance)
	b = appendOptional(b, v.Rack)
	b = appendText(b, v.ClientID)
	b = appendText(b, v.ClientHost)
	b = appendTexts(b, v.Topics)
	b = appendText(b, v.Regex)
	b = binary.BigEndian.AppendUint32(b, uint32(v.RebalanceTimeout))
	b = appendOptional(b, v.Assignor)
	if v.Classic == nil {
		return append(b, 0)
	}
	in := binary.BigEndian.AppendUint32([]byte{1}, uint32(v.Classic.SessionTimeout)) // 1: not null
	in = binary.AppendUvarint(in, uint64(len(v.Classic.Protocols)+1))
	for _, p := range v.Classic.Protocols {
		in = appendText(in, p.Name)
		in = append(binary.AppendUvarint(in, uint64(len(p.Metadata)+1)), p.Metadata...)
		in = append(in, 0)
	}
	return appendTag(b, append(in, 0))
}

func (r *reader) member() *Member {
	v := &Member{Instance: r.text(), Rack: r.text(), ClientID: r.text(), ClientHost: r.text()}
	v.Topics, v.Regex, v.RebalanceTimeout, v.Assignor = r.texts(), r.text(), r.i32(), r.text()
	r.tags(func(in *reader) {
		if in.i8() != 1 {
			return
		}
		v.Classic = &Classic{SessionTimeout: in.i32()}
		for range in.count(3) {
			p := Protocol{Name: in.text(), Metadata: []byte(in.text())}
			in.tags(nil)
			v.Classic.Protocols = append(v.Classic.Protocols, p)
		}
		in.bad = in.bad || len(v.Classic.Protocols) == 0 // it could not have joined
		in.tags(nil)
	})
	return v
}

// TargetEpoch is the group epoch that the targets are for.
type TargetEpoch struct {
	Epoch int32
	At    int64 // when they were computed, in milliseconds since the epoch (KIP-1263); 0: not known
}

func (v *TargetEpoch) appendTo(b []byte) []byte {
	b = binary.BigEndian.AppendUint32(b, uint32(v.Epoch))
	return appendLongTag(b, v.At)
}

func (r *reader) targetEpoch() *TargetEpoch {
	v := &TargetEpoch{Epoch: r.i32()}
	r.tags(func(in *reader) { v.At = in.i64() })
	return v
}

// Target is what a member is to have.
type Target struct{ assign.Assignment }

func (v *Target) appendTo(b []byte) []byte {
	b = binary.AppendUvarint(b, uint64(len(v.Assignment)+1))
	for i := range v.Assignment {
		b = append(appendPartitions(b, &v.Assignment[i]), 0)
	}
	return append(b, 0)
}

// Regex is what a regular expression matches.
type Regex struct {
	Topics  []string // in order
	Version int64    // of the cluster's metadata that it was matched with
	At      int64    // when, in milliseconds since the epoch
}

func (v *Regex) appendTo(b []byte) []byte {
	b = appendTexts(b, v.Topics)
	b = binary.BigEndian.AppendUint64(b, uint64(v.Version))
	return append(binary.BigEndian.AppendUint64(b, uint64(v.At)), 0)
}

func (r *reader) regex() *Regex {
	v := &Regex{Topics: r.texts(), Version: r.i64(), At: r.i64()}
	r.tags(nil)
	return v
}

func appendPartitions(b []byte, t *assign.TopicPartitions) []byte {
	b = append(b, t.Topic[:]...)
	return appendNumbers(b, t.Partitions)
}

// topicID reads a topic id.
func (r *reader) topicID() (id protocol.TopicID) {
	copy(id[:], r.take(len(id)))
	return id
}
