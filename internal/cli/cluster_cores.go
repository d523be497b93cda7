package cli

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"syscall"

	"millrace/internal/profile"

	"github.com/spf13/cobra"
)

// placement is inside a broker: Kafka's protocol knows nothing of cores, the admin server does.
type placement struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Core      int    `json:"core"`
	Bytes     int64  `json:"bytes"`
	In        uint64 `json:"messages_in"`
}

func clusterCores(a *App) *cobra.Command {
	var topic string
	cmd := &cobra.Command{
		Use: "cores", Short: "Show which core of a broker each partition is on",
	}
	a.AdminFlags(cmd)
	cmd.Flags().StringVar(&topic, "topic", "", "only this topic")
	return a.Verb(cmd, func(ctx context.Context, _ []string) error {
		path := "/v1/partitions"
		if topic != "" {
			path += "?topic=" + url.QueryEscape(topic)
		}
		rows := []placement{}
		if err := a.AdminCall(ctx, http.MethodGet, path, nil, &rows); err != nil {
			return err
		}
		t := NewTable("", "TOPIC", "PARTITION", "CORE", "BYTES", "MESSAGES-IN")
		for _, r := range rows {
			t.Row(r.Topic, r.Partition, r.Core, r.Bytes, r.In)
		}
		return a.Show(rows, t)
	})
}

func clusterMove(a *App) *cobra.Command {
	var p placement
	cmd := &cobra.Command{
		Use:   "move",
		Short: "Bring a partition to another core of its broker",
		Long: "Bring a partition to another core of its broker, while it serves: clients see a pause of some\n" +
			"milliseconds. It stays there over restarts with as many cores. With a partition of\n" +
			"__consumer_offsets go the groups that it coordinates.",
		Example: "  millrace cluster move --topic orders --partition 3 --core 1",
	}
	a.AdminFlags(cmd)
	cmd.Flags().StringVar(&p.Topic, "topic", "", "topic")
	cmd.Flags().Int32Var(&p.Partition, "partition", 0, "partition")
	cmd.Flags().IntVar(&p.Core, "core", 0, "core that it goes to")
	for _, name := range []string{"topic", "partition", "core"} {
		_ = cmd.MarkFlagRequired(name)
	}
	return a.Verb(cmd, func(ctx context.Context, _ []string) error {
		body := map[string]any{"topic": p.Topic, "partition": p.Partition, "core": p.Core}
		if err := a.AdminCall(ctx, http.MethodPost, "/v1/partitions/move", body, &p); err != nil {
			return err
		}
		t := NewTable("", "TOPIC", "PARTITION", "CORE")
		t.Row(p.Topic, p.Partition, p.Core)
		return a.Show(map[string]any{"topic": p.Topic, "partition": p.Partition, "core": p.Core}, t)
	})
}

// answerMax bounds what is read of an answer.
const answerMax = 64 << 20

// AdminCall asks the admin server, and decodes its answer into v.
func (a *App) AdminCall(ctx context.Context, method, path string, body, v any) error {
	if err := a.openProfile(); err != nil {
		return err
	}
	addr := a.profile.Admin
	if !strings.Contains(addr, ":") {
		return Usage("--admin %q: want HOST:PORT", addr)
	}
	var send io.Reader
	if body != nil {
		b, err := json.Marshal(body)
		if err != nil {
			return fmt.Errorf("cli: %w", err)
		}
		send = bytes.NewReader(b)
	}
	req, err := http.NewRequestWithContext(ctx, method, profile.AdminURL(addr)+path, send)
	if err != nil {
		return Usage("--admin %q: want HOST:PORT", addr)
	}
	if body != nil {
		req.Header.Set("Content-Type", "application/json")
	}
	resp, err := a.http.Do(req)
	if errors.Is(err, io.EOF) || errors.Is(err, syscall.ECONNRESET) {
		return noAdmin(addr, "what listens there does not speak HTTP")
	}
	if err != nil {
		return noAdmin(addr, Printable(cmp.Or(a.profile.Refusal(err), why(err))))
	}
	defer resp.Body.Close()
	b, err := io.ReadAll(io.LimitReader(resp.Body, answerMax))
	if err != nil {
		return noAdmin(addr, why(err))
	}
	if resp.StatusCode == http.StatusUnauthorized {
		return Failed("the admin server at %s wants a valid token: give --admin-token-file, or set "+
			"MILLRACE_ADMIN_TOKEN", addr)
	}
	if resp.StatusCode == http.StatusBadRequest && bytes.Contains(b, []byte("HTTPS server")) {
		return noAdmin(addr, "it wants TLS: begin the address with https://")
	}
	if resp.StatusCode != http.StatusOK {
		var refused struct {
			Error string `json:"error"`
		}
		if json.Unmarshal(b, &refused) != nil || refused.Error == "" {
			return Failed("%s answers %s: it is no admin server of millrace", addr, resp.Status)
		}
		return Failed("%s", refused.Error)
	}
	if err := json.Unmarshal(b, v); err != nil {
		return noAdmin(addr, "what answers there is no admin server of millrace")
	}
	return nil
}

func noAdmin(addr, reason string) error {
	return &Error{Code: ExitUnreachable, Err: fmt.Errorf("no admin server reached at %s: %s\n"+
		"It is the broker's --admin address; choose another with --admin HOST:PORT", addr, reason)}
}
