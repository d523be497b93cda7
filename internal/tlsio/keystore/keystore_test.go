package keystore

import (
	"bytes"
	"crypto/sha256"
	"crypto/x509"
	"fmt"
	"slices"
	"strings"
	"testing"

	jks "github.com/pavlo-v-chernykh/keystore-go/v4"
	"software.sslmate.com/src/go-pkcs12"

	"millrace/test/pki"
)

var (
	ca   = pki.NewCA("ca")
	leaf = ca.Issue("leaf")
)

func javaStore() []byte {
	key, _ := x509.MarshalPKCS8PrivateKey(leaf.Key)
	store, out := jks.New(), new(bytes.Buffer)
	_ = store.SetPrivateKeyEntry("a", jks.PrivateKeyEntry{PrivateKey: key, CertificateChain: []jks.Certificate{
		{Type: "X.509", Content: leaf.Cert.Raw}, {Type: "X.509", Content: ca.Cert.Raw}}}, []byte("hush-key"))
	_ = store.Store(out, []byte("hush"))
	return out.Bytes()
}

func read(t *testing.T, data []byte, s Source) *Store {
	s.Files = []string{pki.Write(t.TempDir(), "store", data)}
	store, err := s.Read(sha256.New())
	if err != nil {
		t.Fatal(err)
	}
	return store
}

func TestKeyStores(t *testing.T) {
	p12, _ := pkcs12.Modern.Encode(leaf.Key, leaf.Cert, []*x509.Certificate{ca.Cert}, "hush")
	for i, c := range []struct {
		data   []byte
		source Source
		why    string
	}{
		{slices.Concat(ca.CertPEM(), pki.NewCA("unrelated").CertPEM(), leaf.PEM()), Source{}, "<nil>"},
		{ca.Cert.Raw, Source{PEM: strings.ReplaceAll(string(leaf.PEM()), "\n", " ")}, "<nil>"},
		{p12, Source{Password: "hush"}, "<nil>"},
		{p12, Source{Password: "hush!"}, "password"},
		{javaStore(), Source{Password: "hush", KeyPassword: "hush-key"}, "<nil>"},
		{javaStore(), Source{Password: "hush"}, "ssl.key.password"},
		{javaStore(), Source{Password: "hush!"}, "password is wrong"},
		{bytes.ReplaceAll(leaf.PEM(), []byte("PRIVATE"), []byte("ENCRYPTED PRIVATE")), Source{}, "openssl pkey"},
		{[]byte("hush"), Source{}, "openssl pkcs12"},
	} {
		chains, err := read(t, c.data, c.source).Chains()
		if text := fmt.Sprint(err, c.source); !strings.Contains(text, c.why) || strings.Contains(text, "hush") {
			t.Errorf("%d: %s; want %s", i, text, c.why)
		}
		if err == nil && !slices.EqualFunc(chains[0].Certificate, [][]byte{leaf.Cert.Raw, ca.Cert.Raw}, bytes.Equal) {
			t.Errorf("%d: another chain", i)
		}
	}
}

func TestTrustStores(t *testing.T) {
	p12, _ := pkcs12.Modern.EncodeTrustStore([]*x509.Certificate{leaf.Cert}, "hush")
	open, _ := pkcs12.Passwordless.EncodeTrustStore([]*x509.Certificate{leaf.Cert}, "")
	for i, data := range [][]byte{leaf.PEM(), p12, open, javaStore()} {
		store := read(t, data, Source{Password: "hush"})
		if list, err := store.Certificates(); len(list) != 1 || !list[0].Equal(leaf.Cert) {
			t.Errorf("%d: %d certificates: %v", i, len(list), err)
		}
		if _, err := store.CRLs(); err == nil {
			t.Errorf("%d passes for a CRL", i)
		}
	}
}

func FuzzPEM(f *testing.F) {
	f.Add(string(slices.Concat(leaf.PEM(), ca.CRL(leaf))))
	f.Fuzz(func(t *testing.T, text string) {
		c := contents{wantKeys: true}
		if c.addPEM(text) == nil && len(c.keys)+len(c.certs)+len(c.crls) > strings.Count(text, pemBegin) {
			t.Fatal("more than there are blocks")
		}
	})
}
