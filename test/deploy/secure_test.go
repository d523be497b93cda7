//go:build deploy

package deploy

import (
	"path/filepath"
	"strings"
	"testing"

	"millrace/bench/process"
)

// TestSecuredCluster follows the README, with 127.0.0.N in the place of broker-N.
func TestSecuredCluster(t *testing.T) {
	_, section, _ := strings.Cut(read(examples+"README.md"), "## A secured cluster")
	blocks := found("(?s)^```sh\n(.*?)^```", strings.ReplaceAll(section, "broker-", "127.0.0."))
	dir := t.TempDir()
	t.Setenv("XDG_CONFIG_HOME", dir)
	inDir := func(script string) string { return sh(t, "cd $1\n"+script, dir) }
	sh(t, "cp $1 $2", examples+"secrets.sh", dir)
	inDir(blocks[0])

	var brokers []*process.Process
	for n, engine := range map[string]string{"1": "uring", "2": "epoll", "3": "uring"} {
		host := "127.0.0." + n
		etc := filepath.Join(dir, "secrets", host)
		write(etc+"/millrace.properties", strings.NewReplacer("node.id=1", "node.id="+n, "//broker-1", "//"+host,
			"broker-", "127.0.0.", "0.0.0.0", host, "/etc/millrace", etc).Replace(read(examples+"secure.properties")))
		brokers = append(brokers,
			traced(t, "--config", etc+"/millrace.properties", "--data", t.TempDir(), "--io", engine, "--cores", "1"))
	}
	for _, p := range brokers {
		ready(t, p)
	}
	const curl = "curl -s --noproxy '*' --cacert secrets/ca.crt -w '%{http_code}' "
	inDir(curl + "--fail --retry 60 --retry-delay 1 'https://127.0.0.[1-3]:9644/readyz'")
	matches(t, inDir(blocks[1]), "^brokers 3")

	const asShop = "MILLRACE_PASSWORD=$(<secrets/shop.password) millrace topic "
	for script, want := range map[string]string{
		"echo hi | " + asShop + "produce orders --user shop; millrace topic consume orders -e": "^hi$",
		"! " + asShop + "delete orders --user shop":                                            "AUTHORIZATION_FAILED",
		"! " + asShop + "list --user admin":                                                    "(?i)login|authentication",
	} {
		matches(t, inDir(script), want)
	}
	const scrape = curl + "https://127.0.0.2:9644/metrics"
	matches(t, inDir(scrape), "401$")
	matches(t, inDir(scrape+" --oauth2-bearer $(<secrets/monitor.token)"),
		found(`expr: (\w+)`, read(examples+"alerts-tls.yml"))...)
	sh(t, "promtool check rules $1", examples+"alerts-tls.yml")
}
