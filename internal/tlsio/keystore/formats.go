package keystore

import (
	"bytes"
	"cmp"
	"crypto/x509"
	"encoding/base64"
	"errors"
	"fmt"
	"regexp"
	"strings"

	jks "github.com/pavlo-v-chernykh/keystore-go/v4"
	"software.sslmate.com/src/go-pkcs12"
)

const (
	pemBegin = "-----BEGIN "
	jksMagic = "\xfe\xed\xfe\xed"

	labelCertificate, labelKey, labelCRL = "CERTIFICATE", "PRIVATE KEY", "X509 CRL"
)

// pemBlock does not ask for line breaks, which encoding/pem does and Kafka does not.
var pemBlock = regexp.MustCompile(`(?s)` + pemBegin + `([A-Z0-9 ]+)-----(.*?)-----END [A-Z0-9 ]+-----`)

func (c *contents) add(data []byte, s Source) error {
	switch {
	case bytes.HasPrefix(data, []byte(jksMagic)):
		return c.addJKS(data, s)
	case bytes.Contains(data, []byte(pemBegin)):
		return c.addPEM(string(data))
	case c.addDER(labelCRL, data) == nil, c.addDER(labelCertificate, data) == nil:
		return nil
	}
	err := c.addPKCS12(data, s.Password)
	if err != nil && !errors.Is(err, pkcs12.ErrIncorrectPassword) {
		return fmt.Errorf("neither PEM nor JKS, and not readable as PKCS12 (%.80s); if it is that, convert it: "+
			"openssl pkcs12 -in FILE -nodes -out store.pem", err)
	}
	return err
}

func (c *contents) addPEM(text string) error {
	blocks := pemBlock.FindAllStringSubmatch(text, -1)
	if len(blocks) != strings.Count(text, pemBegin) {
		return errors.New("a PEM block has no end")
	}
	for _, b := range blocks {
		label, body := b[1], b[2]
		if strings.HasSuffix(label, labelKey) && !c.wantKeys {
			continue
		}
		if label == "ENCRYPTED "+labelKey || strings.Contains(body, "DEK-Info") {
			return errors.New("encrypted PEM keys are not read. Keep the key encrypted with: openssl pkcs12 -export " +
				"-in FILE -out store.p12; or decrypt it with: openssl pkey -in FILE -out key.pem")
		}
		der, err := base64.StdEncoding.DecodeString(strings.Join(strings.Fields(body), ""))
		if err = cmp.Or(err, c.addDER(label, der)); err != nil {
			return fmt.Errorf("%s: %w", label, err)
		}
	}
	return nil
}

func (c *contents) addDER(label string, der []byte) error {
	switch label {
	case labelCertificate:
		return parse(&c.certs, x509.ParseCertificate, der)
	case labelCRL:
		return parse(&c.crls, x509.ParseRevocationList, der)
	case labelKey:
		return c.addKey(x509.ParsePKCS8PrivateKey(der))
	case "RSA " + labelKey:
		return c.addKey(x509.ParsePKCS1PrivateKey(der))
	case "EC " + labelKey:
		return c.addKey(x509.ParseECPrivateKey(der))
	}
	return nil // such as EC PARAMETERS
}

func parse[T any](list *[]T, parser func([]byte) (T, error), der []byte) error {
	v, err := parser(der)
	if err == nil {
		*list = append(*list, v)
	}
	return err
}

func (c *contents) addKey(key any, err error) error {
	if err == nil {
		c.keys = append(c.keys, key)
	}
	return err
}

// addPKCS12 does not take a file with a key for a trust store: the library does not tell the certificates that are
// marked as trusted from those that merely issued the key's.
func (c *contents) addPKCS12(data []byte, password string) error {
	if !c.wantKeys {
		certs, err := pkcs12.DecodeTrustStore(data, password)
		if err != nil { // one without any password, as the JDK's cacerts, Java reads whatever it is given
			if open, errOpen := pkcs12.DecodeTrustStore(data, ""); errOpen == nil {
				certs, err = open, nil
			}
		}
		c.certs = append(c.certs, certs...)
		return err
	}
	key, leaf, others, err := pkcs12.DecodeChain(data, password)
	c.certs = append(append(c.certs, leaf), others...)
	return c.addKey(key, err)
}

func (c *contents) addJKS(data []byte, s Source) error {
	store := jks.New(jks.WithOrderedAliases(), jks.WithCaseExactAliases())
	if err := store.Load(bytes.NewReader(data), []byte(s.Password)); err != nil {
		return fmt.Errorf("the password is wrong or the JKS is damaged: %w", err)
	}
	for _, alias := range store.Aliases() {
		chain, _ := store.GetPrivateKeyEntryCertificateChain(alias)
		if trusted, err := store.GetTrustedCertificateEntry(alias); err == nil {
			chain = []jks.Certificate{trusted.Certificate}
		} else if !c.wantKeys {
			chain = chain[:min(1, len(chain))] // Java trusts a key's own certificate, not its issuers
		} else {
			e, err := store.GetPrivateKeyEntry(alias, []byte(cmp.Or(s.KeyPassword, s.Password)))
			if err = cmp.Or(err, c.addDER(labelKey, e.PrivateKey)); err != nil {
				return fmt.Errorf("key %s (is ssl.key.password right?): %w", alias, err)
			}
		}
		for _, cert := range chain {
			if err := c.addDER(labelCertificate, cert.Content); err != nil {
				return fmt.Errorf("%s: %w", alias, err)
			}
		}
	}
	return nil
}
