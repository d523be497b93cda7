package admin

import (
	"fmt"
	"log/slog"

	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/engine/request"
	"millrace/protocol"
	"millrace/raftmeta"
)

// The log's level is changed as Kafka's is: IncrementalAlterConfigs of a BROKER_LOGGER. There is
// one logger, root; its level lasts until the next start.

const rootLogger = "root"

// levels are Kafka's, by name, as slog counts them.
var levels = []struct {
	name  string
	level slog.Level
}{
	{"TRACE", slog.LevelDebug - 4}, {"DEBUG", slog.LevelDebug}, {"INFO", slog.LevelInfo},
	{"WARN", slog.LevelWarn}, {"ERROR", slog.LevelError}, {"FATAL", slog.LevelError + 4},
}

// logLevel is the level in force, by Kafka's name.
func logLevel(now slog.Level) string {
	name := levels[0].name
	for _, l := range levels {
		if l.level <= now {
			name = l.name
		}
	}
	return name
}

// wantedLevel is what an entry sets the level to, or why it cannot.
func wantedLevel(e *kmsg.IncrementalAlterConfigsRequestResourceConfig, again bool) (slog.Level, raftmeta.Item) {
	refuse := func(code protocol.Code, format string, args ...any) (slog.Level, raftmeta.Item) {
		return 0, raftmeta.Item{Code: code, Message: fmt.Sprintf(format, args...)}
	}
	switch {
	case again:
		return refuse(protocol.InvalidRequest, "Error due to duplicate config keys")
	case e.Value == nil && e.Op != kmsg.IncrementalAlterConfigOpDelete:
		return refuse(protocol.InvalidRequest, "Null value not supported for : %s", request.Short(e.Name))
	case e.Op != kmsg.IncrementalAlterConfigOpSet && e.Op != kmsg.IncrementalAlterConfigOpDelete:
		return refuse(protocol.InvalidRequest, "%s operation is not allowed for the BROKER_LOGGER resource", e.Op)
	case e.Name != rootLogger:
		return refuse(protocol.InvalidConfig, "Logger %s does not exist!", request.Short(e.Name))
	case e.Op == kmsg.IncrementalAlterConfigOpDelete:
		return refuse(protocol.InvalidRequest, "Removing the log level of the root logger is not allowed")
	}
	for _, l := range levels {
		if *e.Value == l.name {
			return l.level, raftmeta.Item{}
		}
	}
	return refuse(protocol.InvalidConfig, "Cannot set the log level of %s to %s as it is not a supported log level. "+
		"Valid log levels are DEBUG, ERROR, FATAL, INFO, TRACE, WARN", e.Name, request.Short(*e.Value))
}
