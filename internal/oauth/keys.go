package oauth

import (
	"context"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/rsa"
	"encoding/json"
	"errors"
	"log/slog"
	"slices"
	"sync/atomic"
	"time"

	"github.com/go-jose/go-jose/v4"
)

// Keys are the public keys of an issuer. Names in comments follow "sasl.oauthbearer.jwks.endpoint.".
type Keys struct {
	Source          *Source
	Refresh         time.Duration // refresh.ms
	Retry, RetryMax time.Duration // retry.backoff.ms, retry.backoff.max.ms

	set     atomic.Pointer[[]jose.JSONWebKey]
	doubted chan struct{}
}

var errNoKeys = errors.New("no public key for signatures: want RSA of 2048 bits or more, EC or Ed25519")

// Start gets the keys, trying for about RetryMax, and keeps them fresh until ctx ends.
func (k *Keys) Start(ctx context.Context, log *slog.Logger) error {
	until, err := time.Now().Add(k.RetryMax), k.load(ctx)
	for pause := k.Retry; errors.Is(err, errUnreachable) && time.Until(until) > pause && sleep(ctx, pause); pause *= 2 {
		err = k.load(ctx)
	}
	if err == nil {
		k.doubted = make(chan struct{}, 1)
		go k.refresh(ctx, log)
	}
	return err
}

func sleep(ctx context.Context, d time.Duration) (whole bool) {
	select {
	case <-ctx.Done():
		return false
	case <-time.After(d):
		return true
	}
}

// doubt says that a token fits no key: the issuer may have a new one (I2).
func (k *Keys) doubt() {
	select {
	case k.doubted <- struct{}{}:
	default:
	}
}

func (k *Keys) refresh(ctx context.Context, log *slog.Logger) {
	every, rest := k.Refresh, min(k.Refresh, time.Minute) // what anybody can make us do, we do seldom
	if k.Source.isFile() {
		every, rest = min(every, 10*time.Second), min(rest, time.Second)
	}
	for tick := time.Tick(every); ; {
		select {
		case <-ctx.Done():
			return
		case <-tick:
		case <-k.doubted:
		}
		if err := k.load(ctx); err != nil && ctx.Err() == nil {
			log.Warn("the keys of OAUTHBEARER cannot be refreshed", "jwks", k.Source.String(), "error", err)
			k.doubt()
		}
		sleep(ctx, rest)
	}
}

// load replaces the set (I4). One without usable keys counts: so an issuer withdraws its last.
func (k *Keys) load(ctx context.Context) error {
	text, err := k.Source.read(ctx)
	if err != nil {
		return err
	}
	keys, err := parseKeys(text)
	if err != nil {
		return err
	}
	if k.set.Store(&keys); len(keys) == 0 {
		return errNoKeys
	}
	return nil
}

// parseKeys skips what it cannot use, as RFC 7517 asks.
func parseKeys(text []byte) (keys []jose.JSONWebKey, err error) {
	var set struct{ Keys []json.RawMessage }
	if json.Unmarshal(text, &set) != nil || set.Keys == nil {
		return nil, errors.New("not a JSON Web Key Set")
	}
	for _, raw := range set.Keys {
		var key jose.JSONWebKey
		if key.UnmarshalJSON(raw) != nil {
			continue
		}
		key = key.Public()
		if slices.ContainsFunc(algorithms, func(alg jose.SignatureAlgorithm) bool { return fits(&key, alg) }) {
			keys = append(keys, key)
		}
	}
	return keys, nil
}

var curves = map[jose.SignatureAlgorithm]string{jose.ES256: "P-256", jose.ES384: "P-384", jose.ES512: "P-521"}

// fits says whether a key is meant for one of algorithms.
func fits(key *jose.JSONWebKey, alg jose.SignatureAlgorithm) bool {
	if key.Use != "" && key.Use != "sig" || key.Algorithm != "" && key.Algorithm != string(alg) {
		return false
	}
	switch public := key.Key.(type) {
	case *rsa.PublicKey:
		return public.N.BitLen() >= 2048 && public.N.BitLen() <= 8192 && curves[alg] == "" && alg != jose.EdDSA
	case *ecdsa.PublicKey:
		return public.Params().Name == curves[alg]
	case ed25519.PublicKey:
		return alg == jose.EdDSA
	}
	return false
}
