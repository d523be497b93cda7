package console

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"mime"
	"net/http"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"millrace/internal/cli"
	"millrace/internal/console/browse"
)

// message is a record as it is shown.
type message struct {
	Place, Time, Key, Preview, Download string
	Parts                               []cell // Note says what each is
}

const (
	shownMost      = 50
	downloadedMost = 10_000
	partMax        = 16 << 10 // bytes that are shown of a key, a value, the headers
)

// read runs the scan that the query describes; a stream's goes on where it was.
func (v *visit) read(most int) (err error) {
	if v.scan == nil {
		s := &browse.Scan{Topic: v.query.Get("name"), Partition: -1, From: v.query.Get("from"), Most: most}
		if p := v.query.Get("partition"); p != "" {
			if s.Partition, err = strconv.Atoi(p); err != nil {
				return errors.New("a partition is a number")
			}
		}
		if q := strings.ToLower(v.query.Get("q")); q != "" {
			s.Match = func(r *kgo.Record) bool {
				all := v.c.Registry.Text(v.ctx, r.Key) + "\n" + v.c.Registry.Text(v.ctx, r.Value) + "\n" + headers(r)
				return strings.Contains(strings.ToLower(all), q)
			}
		}
		v.scan = s
		if v.c.Gate.Authenticates() {
			v.c.Gate.Record(v.c.Gate.Who(v.r), v.r, s.Topic, nil)
		}
	}
	busy := v.c.scans.with(v.ctx, func() { err = v.scan.Run(v.ctx, v.kafka(forMessages)) })
	return cmp.Or(busy, err)
}

func headers(r *kgo.Record) string {
	var b strings.Builder
	for _, h := range r.Headers {
		fmt.Fprintf(&b, "%s: %s\n", h.Key, h.Value)
	}
	return b.String()
}

func messages(v *visit) {
	name, from := v.topicTabs(), v.query.Get("from")
	v.search("Contains", field{Name: "from", Label: "From", Hint: "start, 1200, @-2h, @2026-01-31"},
		field{Name: "partition", Label: "Partition", Type: "number", Hint: "all"},
		field{Name: "as", Label: "Show as", Choices: []string{"auto", "text", "hex"}})
	v.Live = v.query.Get("tail") != "" && from == ""
	v.Commands = []string{shell([]string{"topic", "consume", "--json", "--offset=" + cmp.Or(from, "-50"), "--", name})}
	if v.failed(v.read(shownMost)) {
		return
	}
	v.offer(name, "produce")
	s := v.scan
	b := v.add(&block{Title: "Newest first", Links: []link{{Text: "Download", To: "/topic/download?" +
		v.query.Encode()}}})
	switch n := len(s.Records); {
	case from == "" && !v.Live:
		b.Links = append(b.Links, link{Text: "Live tail", To: v.with("tail", 1)})
	case from != "" && s.Partition >= 0 && s.Next() > 0 && (n == shownMost || s.Stopped != ""):
		b.Links = append(b.Links, link{Text: "Next", To: v.with("from", s.Next())})
	}
	if from != "" {
		b.Title = "Oldest first"
	}
	b.Notes = []string{fmt.Sprintf("%d shown of %s looked at (%s). %s", len(s.Records), grouped(s.Seen),
		size(s.Bytes), s.Stopped)}
	for _, r := range s.Records {
		if v.ctx.Err() != nil { // a schema can make each of them dear
			break
		}
		b.Messages = append(b.Messages, v.message(r))
	}
}

func (v *visit) message(r *kgo.Record) message {
	part := func(what string, b []byte) cell {
		shown, kind := v.c.Registry.Show(v.ctx, b, v.query.Get("as"), partMax)
		return cell{Text: clip(shown, partMax), Note: what + " · " + kind + " · " + size(len(b))}
	}
	short := func(c cell) string { return clip(strings.Join(strings.Fields(clip(c.Text, 1000)), " "), 200) }
	key, value := part("Key", r.Key), part("Value", r.Value)
	m := message{
		Place: fmt.Sprint(r.Partition, "/", r.Offset), Time: r.Timestamp.UTC().Format("2006-01-02 15:04:05.000"),
		Key: short(key), Preview: short(value), Parts: []cell{key, value},
		Download: fmt.Sprint(named("/topic/download", r.Topic), "&value&partition=", r.Partition, "&from=", r.Offset),
	}
	if len(r.Headers) > 0 {
		m.Parts = append(m.Parts, cell{Text: clip(headers(r), partMax), Note: "Headers"})
	}
	return m
}

// download gives records as millrace topic consume --json prints them, or with ?value the bytes of one.
func (c *Console) download(w http.ResponseWriter, r *http.Request) {
	if no := c.Gate.Check(w, r, c.reader()); no != nil {
		http.Error(w, no.Why, no.Status)
		return
	}
	_ = c.pages.with(r.Context(), func() { c.visit(r).download(w) }) // it fails when nobody is left to tell
}

func (v *visit) download(w http.ResponseWriter) {
	most, ending := downloadedMost, ".jsonl"
	if v.query.Has("value") {
		most, ending = 1, ".bin"
	}
	err := v.read(most)
	status := http.StatusNotFound
	if err == nil && most == 1 &&
		(len(v.scan.Records) == 0 || fmt.Sprint(v.scan.Records[0].Offset) != v.query.Get("from")) {
		if err = errors.New("that record is gone"); v.scan.Stopped != "" {
			err, status = errors.New(v.scan.Stopped), http.StatusServiceUnavailable
		}
	}
	if err != nil {
		http.Error(w, err.Error(), status)
		return
	}
	if most > 1 && (v.scan.Stopped != "" || len(v.scan.Records) == most) {
		ending = "-part" + ending
	}
	w.Header().Set("Content-Type", "application/octet-stream")
	w.Header().Set("Content-Disposition",
		mime.FormatMediaType("attachment", map[string]string{"filename": v.scan.Topic + ending}))
	for _, record := range v.scan.Records {
		if most == 1 {
			_, _ = w.Write(record.Value)
		} else if json.NewEncoder(w).Encode(cli.RecordJSON(record)) != nil {
			return
		}
	}
}
