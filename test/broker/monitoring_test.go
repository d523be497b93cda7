package broker

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"millrace/bench/process"
)

const deployDir = "../../examples/deploy"

// monitor is a Prometheus with the rules of the examples.
type monitor struct {
	t    *testing.T
	addr string
}

func startMonitor(c trio) monitor {
	t, dir := c.t, c.t.TempDir()
	m := monitor{t, fmt.Sprint("127.0.0.1:", process.FreePort())}
	rules, err := filepath.Abs(filepath.Join(deployDir, "alerts.yml"))
	must(t, err)
	config := filepath.Join(dir, "prometheus.yml")
	must(t, os.WriteFile(config, fmt.Appendf(nil, `
global: {scrape_interval: 500ms, evaluation_interval: 500ms}
rule_files: [%q]
scrape_configs: [{job_name: millrace, static_configs: [{targets: [%q, %q, %q]}]}]
`, rules, c.Nodes[0].Admin, c.Nodes[1].Admin, c.Nodes[2].Admin), 0o600))
	p, err := process.Start(exec.Command("prometheus", "--config.file", config, "--storage.tsdb.path", dir,
		"--web.listen-address", m.addr), filepath.Join(dir, "log"))
	must(t, err)
	t.Cleanup(func() { p.Kill() })
	await(t, "Prometheus answers", func() bool {
		if !p.Alive() {
			t.Fatalf("Prometheus has ended:\n%s", p.LastWords())
		}
		return m.get("rules", nil) == nil
	})
	return m
}

func (m monitor) get(path string, data any) error {
	resp, err := http.Get("http://" + m.addr + "/api/v1/" + path)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	answer := struct {
		Error string
		Data  any
	}{Data: data}
	if err := json.NewDecoder(resp.Body).Decode(&answer); err != nil || resp.StatusCode != http.StatusOK {
		return fmt.Errorf("%s: %s: %s %v", path, resp.Status, answer.Error, err)
	}
	return nil
}

// series is how many an expression gives.
func (m monitor) series(expr string) int {
	m.t.Helper()
	var data struct{ Result []any }
	must(m.t, m.get("query?query="+url.QueryEscape(expr), &data))
	return len(data.Result)
}

func (m monitor) awaitSeries(expr string) {
	m.t.Helper()
	await(m.t, expr, func() bool { return m.series(expr) > 0 })
}

func (m monitor) rules() (exprs []string) {
	var data struct {
		Groups []struct{ Rules []struct{ Query string } }
	}
	must(m.t, m.get("rules", &data))
	for _, g := range data.Groups {
		for _, r := range g.Rules {
			exprs = append(exprs, r.Query)
		}
	}
	return exprs
}

func dashboardQueries(t *testing.T) (exprs []string) {
	text, err := os.ReadFile(filepath.Join(deployDir, "dashboard.json"))
	must(t, err)
	var board struct {
		Panels []struct{ Targets []struct{ Expr string } }
	}
	must(t, json.Unmarshal(text, &board))
	for _, p := range board.Panels {
		for _, target := range p.Targets {
			exprs = append(exprs, strings.ReplaceAll(target.Expr, "$__rate_interval", "1m"))
		}
	}
	return exprs
}

// An alert on a metric that has lost its name is silent for ever.
func TestAlertsAndDashboardFitTheMetrics(t *testing.T) {
	if _, err := exec.LookPath("prometheus"); err != nil {
		t.Skip("prometheus is not installed")
	}
	c := planTrio(t)
	m := startMonitor(c) // first: it takes five seconds to find its targets
	c.start().do("topic create watched -p 1")
	cl := dialled(t, c.Nodes[0].Addr, kgo.ConsumerGroup("watchers"), kgo.ConsumeTopics("watched"))
	must(t, cl.ProduceSync(t.Context(), &kgo.Record{Topic: "watched"}).FirstErr())
	must(t, cl.CommitRecords(t.Context(), cl.PollFetches(within(t, readyWait)).Records()...))
	cl.Close()

	rules, panels := m.rules(), dashboardQueries(t)
	if len(rules) == 0 || len(panels) == 0 {
		t.Fatalf("%d rules, %d queries of panels", len(rules), len(panels))
	}
	m.awaitSeries("sum(millrace_ready) == 3")
	selector := regexp.MustCompile(`\w+\{[^}]*\}|\b(millrace|kafka|process|go)_\w+`)
	for _, expr := range append(rules, panels...) {
		for _, metric := range selector.FindAllString(expr, -1) {
			m.awaitSeries(metric)
		}
		m.series(expr)
	}
	for _, expr := range panels {
		m.awaitSeries(expr)
	}

	const lost = `ALERTS{alertname=~"MillraceBrokerDown|MillraceUnderReplicated"}`
	m.awaitSeries("absent(" + lost + ")")
	_, err := c.Nodes[2].Stop(readyWait)
	must(t, err)
	m.awaitSeries("count(count by (alertname) (" + lost + ")) == 2")
}
