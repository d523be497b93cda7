package scram

import (
	"crypto/pbkdf2"
	"crypto/sha256"
	"crypto/subtle"
	"encoding/base64"
	"errors"
	"strings"
	"testing"
	"time"

	"millrace/raftmeta"
)

// The example of RFC 7677.
const (
	clientNonce = "rOprNGfwEbeRWgbNEkqO"
	serverNonce = "%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0"
	nonce       = clientNonce + serverNonce
	clientFirst = "n,,n=user,r=" + clientNonce
	serverFirst = "r=" + nonce + ",s=W22ZaJ0SNY7soEsUEjb6gQ==,i=4096"
	clientFinal = "c=biws,r=" + nonce + ",p=dHzbZapWIk4jUhN+Ute9ytag9zjfMHgsqmmiz7AndVQ="
	serverFinal = "v=6rriTRBi23WpRR/wtup+mMhUZUn/dB5nLTJRsjl95G4="
	sha         = raftmeta.ScramSHA256
)

var (
	salt, _   = base64.StdEncoding.DecodeString("W22ZaJ0SNY7soEsUEjb6gQ==")
	pencil, _ = FromPassword(raftmeta.ScramUser{Name: "user", Mechanism: sha}, "pencil", string(salt), 4096)
)

func begun(t *testing.T) *Exchange {
	x, err := Begin(clientFirst)
	if err != nil || x.User != "user" || x.Challenge(pencil, serverNonce) != serverFirst {
		t.Fatalf("%+v, %v", x, err)
	}
	return x
}

func TestRFC7677(t *testing.T) {
	if got, err := begun(t).Finish(clientFinal); got != serverFinal {
		t.Errorf("%q, %v", got, err)
	}
	if !fits(pencil, "pencil", "") || fits(pencil, "Pencil", "") {
		t.Error("passwords are not told apart")
	}
}

func fits(c raftmeta.Credential, password string, last Receipt) bool {
	_, right := Check(c, password, last)
	return right
}

func TestReceipts(t *testing.T) {
	receipt, _ := Check(pencil, "pencil", "")
	underivable := pencil
	underivable.Salt = "a salt of other keys"
	if !fits(underivable, "pencil", receipt) || fits(underivable, "pencil", "") {
		t.Error("the key is derived again")
	}
	changed, _ := FromPassword(pencil.ScramUser, "pen", pencil.Salt, pencil.Iterations)
	if fits(pencil, "pen", receipt) || fits(changed, "pencil", receipt) || !fits(changed, "pen", receipt) {
		t.Error("a receipt counts for another password or credential")
	}
	if ofWrong, _ := Check(pencil, "pen", receipt); fits(pencil, "pen", ofWrong) {
		t.Error("a wrong password passes the second time")
	}
}

func TestFirstMessages(t *testing.T) {
	for message, want := range map[string]string{
		"n,,n=a=2Cb=3D2C,r=x": "a,b=2C", "y,a=jürgen,n=jürgen,r=x,ext=1": "jürgen", "n,,n=a,r=x,tokenauth=false": "a",
		"n,,n=a,r=x,tokenauth=true": "", "p=tls-unique,,n=a,r=x": "", "n,,m=must,n=a,r=x": "", "n,,n=a=b,r=x": "",
		"n,,n=,r=x": "", "n,,n=a,r=": "", "n,b,n=a,r=x": "", "n,,n=a": "", "n,,n=a,r=x y": "", "": "",
	} {
		if x, err := Begin(message); (err != nil) != (want == "") || err == nil && x.User != want {
			t.Errorf("%q: %+v, %v", message, x, err)
		}
	}
}

// Even with a proof that is right for it, a final message counts only with the nonce of this exchange.
func TestCVE_2024_56128(t *testing.T) {
	salted, _ := pbkdf2.Key(sha256.New, "pencil", salt, 4096, 32)
	for signed, want := range map[string]error{
		"c=biws,r=" + nonce: nil, "c=biws,r=" + clientNonce + nonce: nil,
		"c=biws,r=" + clientNonce: ErrNonce, "c=biws,r=" + serverNonce: ErrNonce, "c=biws,r=x" + nonce: ErrNonce,
		"c=biws,r=" + nonce + "x": ErrNonce, "c=biws,r=": ErrNonce, "c=eSws,r=" + nonce: ErrNonce,
	} {
		proof := []byte(mac(sha, pencil.StoredKey, clientFirst[3:]+","+serverFirst+","+signed))
		subtle.XORBytes(proof, proof, []byte(mac(sha, string(salted), "Client Key")))
		if _, err := begun(t).Finish(signed + ",p=" + encode(proof)); !errors.Is(err, want) {
			t.Errorf("%s: %v, want %v", signed, err, want)
		}
	}
	x, _ := Begin(clientFirst)
	x.Challenge(pencil, "another")
	if _, err := x.Finish(clientFinal); err == nil {
		t.Error("a recorded login can be replayed")
	}
}

// Where two keys differ does not show in the time. They are long, so that it would by a factor of hundreds.
func TestCVE_2021_38153(t *testing.T) {
	key := strings.Repeat("k", 1<<20)
	best, guesses := [2]time.Duration{time.Hour, time.Hour}, [2]string{"x" + key[1:], key[1:] + "x"}
	for i := range 60 {
		began := time.Now()
		if equal(key, guesses[i%2]) {
			t.Fatal("different keys are equal")
		}
		best[i%2] = min(best[i%2], time.Since(began))
	}
	if best[1] > 5*best[0] {
		t.Errorf("a wrong first byte takes %v, a wrong last one %v", best[0], best[1])
	}
}

func TestDecoysLookLikeMostUsers(t *testing.T) {
	users := func(secret byte) *Users {
		cmd := raftmeta.AlterScram{Put: []raftmeta.Credential{pencil}, Decoy: [16]byte{secret}}
		for _, name := range []string{"a", "b"} {
			u := raftmeta.ScramUser{Name: name, Mechanism: raftmeta.ScramSHA512}
			cmd.Put = append(cmd.Put, FromSalted(u, "x", "asjavamakesthem0123456789", 8192))
		}
		img, _ := raftmeta.Suppose(raftmeta.Empty(), cmd)
		return NewUsers(img.Credentials())
	}
	c, known := users(1).Strongest("eve")
	if known || c.Iterations != 8192 || len(c.Salt) != 25 || strings.Trim(c.Salt, base36) != "" || fits(c, "", "") {
		t.Errorf("known: %v, %d iterations, salt %q", known, c.Iterations, c.Salt)
	}
	again, _ := users(1).Find("eve", raftmeta.ScramSHA512)
	otherName, _ := users(1).Strongest("eva")
	otherCluster, _ := users(2).Strongest("eve")
	if again != c || otherName.Salt == c.Salt || otherCluster.Salt == c.Salt {
		t.Errorf("salts %q, %q, %q, %q", c.Salt, again.Salt, otherName.Salt, otherCluster.Salt)
	}
	if c, known := users(1).Find("a", sha); known || c.Iterations != 4096 || len(c.Salt) != len(salt) {
		t.Errorf("of the other mechanism: %v, %d", known, c.Iterations)
	}
}

// Nothing but what the RFC's client signed logs in.
func FuzzExchange(f *testing.F) {
	f.Add(clientFirst, clientFinal)
	f.Add("y,a=u=3D,n=u=2C,r=x,tokenauth=true", "c=,r=,x=y,p=")
	f.Fuzz(func(t *testing.T, first, final string) {
		x, err := Begin(first)
		if err != nil {
			return
		}
		x.Challenge(pencil, serverNonce)
		signed := strings.HasSuffix(first, clientFirst[2:]) && strings.HasPrefix(final, "c=biws,r="+nonce+",p=")
		if _, err := x.Finish(final); err == nil && !signed {
			t.Error("logged in")
		}
	})
}
