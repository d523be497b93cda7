package typo

import (
	"strings"
	"testing"
)

func TestMeant(t *testing.T) {
	known := []string{"size", "rate", "race", "partitions", "partition-key", "io", "num.threads", "num.thread"}
	for name, want := range map[string]string{
		"sise": "size", "siez": "size", "siz": "size", "ssize": "size", "rale": "rate",
		"partiton": "partitions", "aprtitoins": "partitions", "num.threat": "num.thread",
		"": "", "ip": "", "sale": "", "partit": "", strings.Repeat("size", 1<<20): "",
	} {
		if got := Meant(name, known); got != want {
			t.Errorf("%.20q: %q, want %q", name, got, want)
		}
	}
}
