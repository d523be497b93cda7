package protocol

import (
	"encoding/binary"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestEncodeOfLongStrings(t *testing.T) {
	long := strings.Repeat("é", MaxString)
	for _, version := range []int16{2, 7} {
		resp := &kmsg.CreateTopicsResponse{Version: version,
			Topics: []kmsg.CreateTopicsResponseTopic{{Topic: "a"}, {Topic: "b", ErrorMessage: &long}}}
		frame, before := Encode([]byte("before"), 1, resp), len("before")
		if len(frame) < MaxString || int(binary.BigEndian.Uint32(frame[before:])) != len(frame)-before-4 {
			t.Fatalf("version %d: a frame of %d bytes", version, len(frame))
		}
		got := &kmsg.CreateTopicsResponse{Version: version}
		if err := got.ReadFrom(frame[before+8+int(CreateTopics.ResponseHeader(version)):]); err != nil {
			t.Fatal(err)
		}
		if message := *got.Topics[1].ErrorMessage; message != long[:MaxString-1] {
			t.Errorf("version %d: a message of %d bytes", version, len(message))
		}
		if resp.Topics[0].Topic = long; Encode(nil, 1, resp) != nil {
			t.Errorf("version %d: a name was cut", version)
		}
	}
}
