package keystore

import (
	"bytes"
	"crypto"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"hash"
	"os"
	"slices"
)

// Source says where a store is. All its parts are taken together.
type Source struct {
	Files       []string
	PEM         string // its line breaks may be blanks, as a properties file leaves them
	Password    string // of PKCS #12 and JKS
	KeyPassword string // of the keys in a JKS; "": Password
}

// Empty says that nothing is named.
func (s Source) Empty() bool { return len(s.Files) == 0 && s.PEM == "" }

// String keeps the secrets out of what is printed.
func (s Source) String() string { return fmt.Sprint(s.Files) }

// Store is a source that was read, and is not decoded yet.
type Store struct {
	source Source
	parts  []part
}

type part struct {
	name string
	data []byte
}

// Read reads the files, and adds them to a sum by which a change shows.
func (s Source) Read(sum hash.Hash) (*Store, error) {
	store := &Store{source: s}
	if s.PEM != "" {
		store.parts = []part{{"the PEM text", []byte(s.PEM)}}
	}
	for _, name := range s.Files {
		data, err := os.ReadFile(name)
		if err != nil {
			return nil, err
		}
		fmt.Fprintln(sum, len(data))
		sum.Write(data)
		store.parts = append(store.parts, part{name, data})
	}
	return store, nil
}

// contents is what was found so far.
type contents struct {
	wantKeys bool
	keys     []any
	certs    []*x509.Certificate
	crls     []*x509.RevocationList
}

func (s *Store) decode(wantKeys bool) (*contents, error) {
	c := &contents{wantKeys: wantKeys}
	for _, p := range s.parts {
		if err := c.add(p.data, s.source); err != nil {
			return nil, fmt.Errorf("%s: %w", p.name, err)
		}
	}
	return c, nil
}

// Certificates are all of them. It is an error if a source that is not empty has none.
func (s *Store) Certificates() ([]*x509.Certificate, error) {
	c, err := s.decode(false)
	if err != nil {
		return nil, err
	}
	return c.certs, s.some(len(c.certs), "certificate")
}

// CRLs are all of them. It is an error if a source that is not empty has none.
func (s *Store) CRLs() ([]*x509.RevocationList, error) {
	c, err := s.decode(false)
	if err != nil {
		return nil, err
	}
	return c.crls, s.some(len(c.crls), "CRL")
}

func (s *Store) some(found int, what string) error {
	if found == 0 && len(s.parts) > 0 {
		return fmt.Errorf("%s has no %s", s.parts[0].name, what)
	}
	return nil
}

// Chains are the certificates that have a private key, in their order, each with those that issued it. It is an error
// if there is no key, or one without a certificate.
func (s *Store) Chains() (chains []tls.Certificate, err error) {
	c, err := s.decode(true)
	if err != nil {
		return nil, err
	}
	for _, key := range c.keys {
		before := len(chains)
		for _, leaf := range c.certs {
			if belongs(key, leaf) {
				chains = append(chains, tls.Certificate{PrivateKey: key, Leaf: leaf, Certificate: c.chain(leaf)})
			}
		}
		if len(chains) == before {
			return nil, errors.New("a private key belongs to none of the certificates")
		}
	}
	return chains, s.some(len(chains), "private key")
}

func belongs(key any, cert *x509.Certificate) bool {
	signer, signs := key.(crypto.Signer)
	public, compares := cert.PublicKey.(interface{ Equal(crypto.PublicKey) bool })
	return signs && compares && public.Equal(signer.Public())
}

func (c *contents) chain(leaf *x509.Certificate) (der [][]byte) {
	chain := []*x509.Certificate{leaf}
	for i := 0; i < len(chain); i++ {
		der = append(der, chain[i].Raw)
		for _, issuer := range c.certs {
			if bytes.Equal(issuer.RawSubject, chain[i].RawIssuer) && !slices.ContainsFunc(chain, issuer.Equal) {
				chain = append(chain, issuer)
			}
		}
	}
	return der
}
