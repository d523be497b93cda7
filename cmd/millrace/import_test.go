package main

import (
	"maps"
	"strings"
	"testing"

	"millrace/internal/kafkadir"
	"millrace/raftmeta"
)

// Configs of brokers that fit only together, or that Kafka takes only in steps, come over. An impossible one does not.
func TestImportOfBrokersConfigs(t *testing.T) {
	want := map[string]string{
		"max.connections.per.ip": "0", "max.connections.per.ip.overrides": "10.0.0.1:5", "log.cleaner.threads": "8"}
	source := maps.Clone(want)
	source["log.segment.bytes"] = "1"
	i := importer{node: 1, src: &kafkadir.Source{
		Configs: map[kafkadir.Resource]map[string]string{{Type: int8(raftmeta.ResourceBroker)}: source}}}
	img := raftmeta.Empty()
	for _, cmd := range i.configs() {
		img, _ = raftmeta.Suppose(img, cmd)
	}
	if got := img.Configs(raftmeta.Resource{Type: raftmeta.ResourceBroker}).Map(); !maps.Equal(got, want) {
		t.Error(got)
	}
	if len(i.notes) != 1 || !strings.HasPrefix(i.notes[0], "log.segment.bytes") {
		t.Error(i.notes)
	}
}
