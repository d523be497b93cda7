package trust

import (
	"crypto/x509"
	"fmt"
	"slices"
	"strings"
	"testing"

	"millrace/test/pki"
)

var ca = pki.NewCA("ca")

func authority(draft *pki.Identity) {
	draft.Cert.IsCA, draft.Cert.KeyUsage, draft.Cert.DNSNames = true, x509.KeyUsageCertSign, nil
}

func certs(of ...*pki.Identity) (list []*x509.Certificate) {
	for _, id := range of {
		list = append(list, id.Cert)
	}
	return list
}

func TestChains(t *testing.T) {
	upper := ca.Issue("upper", authority)
	lower, old := upper.Issue("lower", authority), ca.Issue("old", authority, pki.Expired)
	leaf, plain, other := lower.Issue("leaf"), ca.Issue("plain"), pki.NewCA("ca")
	serves := func(draft *pki.Identity) { draft.Cert.ExtKeyUsage = []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth} }
	forServers := ca.Issue("for servers", authority, serves)
	for i, c := range []struct {
		shown []*x509.Certificate
		why   string
	}{
		{certs(leaf, lower, upper), "<nil>"},
		{certs(leaf, upper, ca, other, old, lower), "<nil>"},
		{certs(leaf, lower), "unknown authority"},
		{certs(other.Issue("eve"), other), "unknown authority"},
		{certs(plain.Issue("eve"), plain), "unknown authority"},
		{certs(old.Issue("late"), old), "expired"},
		{certs(ca.Issue("server", serves)), "key usage"},
		{certs(forServers.Issue("client"), forServers), "key usage"},
		{slices.Repeat(certs(plain), shownMost+1), "more than 10"},
	} {
		chains, err := Chains(c.shown, ca.Pool(), x509.ExtKeyUsageClientAuth)
		if !strings.Contains(fmt.Sprint(err), c.why) || err == nil && len(chains[0]) != 4 {
			t.Errorf("%d: %v; want %s", i, err, c.why)
		}
	}
}

func TestNamesOfServers(t *testing.T) {
	bare := func(draft *pki.Identity) { draft.Cert.DNSNames, draft.Cert.IPAddresses = nil, nil }
	bound := ca.Issue("bound", authority, func(d *pki.Identity) { d.Cert.PermittedDNSDomains = []string{"test"} })
	for i, c := range []struct {
		shown []*x509.Certificate
		host  string
		good  bool
	}{
		{certs(ca.Issue("a.example")), "localhost", true},
		{certs(ca.Issue("a.example")), "127.0.0.1", true},
		{certs(ca.Issue("a.example")), "", true},
		{certs(ca.Issue("a.example")), "a.example", false},
		{certs(ca.Issue("a.example", bare)), "A.example", true},
		{certs(ca.Issue("*.example", bare)), "a.example", true},
		{certs(ca.Issue("a.example", bare)), "b.example", false},
		{certs(ca.Issue("127.0.0.1", bare)), "127.0.0.1", false},
		{certs(ca.Issue("", bare)), "a.example", false},
		{certs(bound.Issue("a.example", bare), bound), "a.example", false},
		{certs(pki.NewCA("ca").Issue("a.example")), "", false},
	} {
		if _, err := Server(c.shown, ca.Pool(), c.host); (err == nil) != c.good {
			t.Errorf("%d: %v", i, err)
		}
	}
}
