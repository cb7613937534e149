package ca

import (
	"crypto/rand"
	"crypto/sha256"
	"crypto/subtle"
	"encoding/hex"
	"errors"
	"fmt"
	"net"
	"strconv"
	"strings"
	"time"

	"github.com/meros-project/meros/internal/base/textfile/bom"
)

const (
	// TokenPrefix begins every token, so that secret scanners can find one.
	TokenPrefix = "meros_"
	// MaxToken is the length limit of a token in bytes.
	MaxToken = 4 << 10

	idBytes, secretBytes = 8, 16
)

// A Token is a parsed token. A bearer token reads meros_ID_SECRET, and a join token
// meros_ID_SECRET_PIN@HOST:PORT,... All three parts are hexadecimal.
type Token struct {
	ID, Secret string
	Pin        string // the Fingerprint of an authority; empty in a bearer token
	Masters    []string
}

// ErrMalformedToken does not repeat the token, which may be nearly right.
var ErrMalformedToken = errors.New("the token is malformed (allowed: a whole token, as meros token create prints it)")

func randomHex(n int) string {
	b := make([]byte, n)
	_, _ = rand.Read(b) // never fails
	return hex.EncodeToString(b)
}

func isHex(s string, bytes int) bool {
	return len(s) == 2*bytes && strings.Trim(s, "0123456789abcdef") == ""
}

// IsID reports whether s has the form of a token's or a certificate's ID.
func IsID(s string) bool { return isHex(s, idBytes) }

// ParseToken reads a token. Letter case, a byte order mark and surrounding space do not matter.
func ParseToken(text string) (Token, error) {
	if len(text) > MaxToken {
		return Token{}, ErrMalformedToken
	}
	text = strings.ToLower(strings.TrimSpace(bom.Trim(text)))
	text, ours := strings.CutPrefix(text, TokenPrefix)
	head, masters, joins := strings.Cut(text, "@")
	parts := strings.Split(head, "_")
	if !ours || !joins && len(parts) != 2 || joins && len(parts) != 3 || !IsID(parts[0]) || !isHex(parts[1], secretBytes) {
		return Token{}, ErrMalformedToken
	}
	t := Token{ID: parts[0], Secret: parts[1]}
	if !joins {
		return t, nil
	}
	t.Pin, t.Masters = parts[2], strings.Split(masters, ",")
	if !isHex(t.Pin, sha256.Size) {
		return Token{}, ErrMalformedToken
	}
	for _, address := range t.Masters {
		if CheckAddress(address) != nil {
			return Token{}, ErrMalformedToken
		}
	}
	return t, nil
}

// String returns the token's text, with its secret.
func (t Token) String() string {
	text := TokenPrefix + t.ID + "_" + t.Secret
	if t.Pin != "" {
		text += "_" + t.Pin + "@" + strings.Join(t.Masters, ",")
	}
	return text
}

// CheckAddress accepts HOST:PORT with a host that a certificate can name.
func CheckAddress(address string) error {
	host, port, err := net.SplitHostPort(address)
	if _, bad := strconv.ParseUint(port, 10, 16); err != nil || bad != nil {
		return fmt.Errorf("address %.80q: must be HOST:PORT", address)
	}
	return CheckHost(host)
}

// The kinds of token.
const (
	KindBearer  = "bearer"
	KindJoin    = "join"
	KindSignIn  = "sign-in" // is exchanged once for a session
	KindSession = "session"
)

// A Grant is what the registry stores about a token. It is a stored format.
type Grant struct {
	Kind string `json:"kind"`
	// Hash is the secret's SHA-256. A slow hash would add nothing: the secret is 128 random bits.
	Hash      string    `json:"hash"`
	Principal string    `json:"principal"`
	Groups    []string  `json:"groups,omitempty"`
	Expires   time.Time `json:"expires"`
	Creator   string    `json:"creator,omitempty"`
	Note      string    `json:"note,omitempty"`
	// Uses is how many more nodes may join, and Lifetime how long their certificates are valid.
	Uses     int           `json:"uses,omitempty"`
	Lifetime time.Duration `json:"lifetime_ns,omitempty"`
	// SingleUse means that an operator made it for one node.
	SingleUse bool `json:"single_use,omitempty"`
	// Parent is the credential that signed in. Revoking it ends the session.
	Parent string `json:"parent,omitempty"`
	// SSO means that single sign-on made it.
	SSO bool `json:"sso,omitempty"`
}

func hashOf(secret string) string {
	sum := sha256.Sum256([]byte(secret))
	return hex.EncodeToString(sum[:])
}

// NewToken draws a token and stores its hash in g.
func (g *Grant) NewToken() Token {
	t := Token{ID: randomHex(idBytes), Secret: randomHex(secretBytes)}
	g.Hash = hashOf(t.Secret)
	return t
}

// Matches reports whether t has the grant's secret.
func (g *Grant) Matches(t Token) bool {
	return subtle.ConstantTimeCompare([]byte(g.Hash), []byte(hashOf(t.Secret))) == 1
}
