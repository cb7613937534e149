package backups

import (
	"bytes"
	"crypto/hmac"
	"crypto/sha256"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"

	"filippo.io/age"

	"github.com/meros-project/meros/internal/base/textfile"
)

const (
	// MaxKeyFile is the largest file of private keys, in bytes.
	MaxKeyFile = 64 << 10

	privatePrefix = "AGE-SECRET-KEY-"
	// abbreviated is how much of a public key a list shows: enough to find the key, not to use it.
	abbreviated = 16
)

// A Key is one or more private keys of age, which decrypt backups. Printing or logging it shows only
// the public keys.
type Key struct {
	identities []age.Identity
	private    []string
	public     []string
}

// NewKey generates an X25519 key.
func NewKey() (Key, error) {
	//lint:ignore SA1019 a post-quantum public key has 2,000 characters, too many for a flag; ParseKey reads those too
	identity, err := age.GenerateX25519Identity()
	if err != nil {
		return Key{}, fmt.Errorf("generate a backup key: %w", err)
	}
	return ParseKey([]byte(identity.String()))
}

// ParseKey reads an identity file of age: a key on each line, with comments after #.
func ParseKey(text []byte) (Key, error) {
	if len(text) > MaxKeyFile {
		return Key{}, fmt.Errorf("the backup key has more than %d bytes", MaxKeyFile)
	}
	var key Key
	lines := strings.NewReplacer("\r\n", "\n", "\r", "\n").Replace(string(textfile.Decode(text)))
	for n, line := range strings.Split(lines, "\n") {
		line = strings.ToUpper(strings.TrimSpace(line))
		if line == "" || strings.HasPrefix(line, "#") {
			continue
		}
		if err := key.add(line); err != nil {
			return Key{}, fmt.Errorf("line %d of the backup key %w (allowed: a private key, %s...)", n+1, err, privatePrefix)
		}
	}
	if len(key.identities) == 0 {
		return Key{}, fmt.Errorf("the backup key is empty (allowed: a private key, %s...)", privatePrefix)
	}
	return key, nil
}

// add quotes no line in its errors, because that may be most of a private key.
func (k *Key) add(line string) error {
	if identity, err := age.ParseX25519Identity(line); err == nil {
		k.identities = append(k.identities, identity)
		k.public = append(k.public, identity.Recipient().String())
	} else if identity, err := age.ParseHybridIdentity(line); err == nil {
		k.identities = append(k.identities, identity)
		k.public = append(k.public, identity.Recipient().String())
	} else if strings.HasPrefix(line, "AGE1") {
		return errors.New("is a public key")
	} else {
		return errors.New("is malformed")
	}
	k.private = append(k.private, line)
	return nil
}

// Public returns the public keys, for master.Backups.Keys.
func (k Key) Public() []string { return slices.Clone(k.public) }

// Text returns the private keys as an identity file of age, which ParseKey reads.
func (k Key) Text() []byte {
	var text []byte
	for i, private := range k.private {
		text = fmt.Appendf(text, "# public key: %s\n%s\n", k.public[i], private)
	}
	return text
}

// String returns the beginning of each public key.
func (k Key) String() string { return describeKeys(abbreviate(k.public)) }

// GoString is String, so that %#v shows no private key either.
func (k Key) GoString() string { return k.String() }

// LogValue implements slog.LogValuer.
func (k Key) LogValue() slog.Value { return slog.StringValue(k.String()) }

func abbreviate(public []string) (short []string) {
	for _, key := range public {
		short = append(short, key[:abbreviated])
	}
	return short
}

func describeKeys(short []string) string {
	if len(short) == 0 {
		return "no key"
	}
	return strings.Join(short, "..., ") + "..."
}

// Recipients are the public keys to which a backup is encrypted.
type Recipients struct {
	parsed []age.Recipient
	public []string // sorted
	// emptySize is the size of an age file without content. It is the same for each file.
	emptySize int64
}

// ParseRecipients ignores the keys' order, repeats, letter case and surrounding space.
func ParseRecipients(keys []string) (Recipients, error) {
	var r Recipients
	for _, key := range keys {
		r.public = append(r.public, strings.ToLower(strings.TrimSpace(key)))
	}
	slices.Sort(r.public)
	r.public = slices.Compact(r.public)
	if len(r.public) == 0 || len(r.public) > MaxKeys {
		return r, fmt.Errorf("%d keys (allowed: 1 to %d public keys, age1...)", len(r.public), MaxKeys)
	}
	for _, key := range r.public {
		recipient, err := parseRecipient(key)
		if err != nil {
			return r, err
		}
		r.parsed = append(r.parsed, recipient)
	}
	var empty bytes.Buffer
	w, err := age.Encrypt(&empty, r.parsed...)
	if err == nil {
		err = w.Close()
	}
	if err != nil {
		return r, fmt.Errorf("the keys cannot be used together: %w", err)
	}
	r.emptySize = int64(empty.Len())
	return r, nil
}

// HasPrivateKey reports whether a text has a private key, so that no error may quote it.
func HasPrivateKey(text string) bool { return strings.Contains(strings.ToUpper(text), privatePrefix) }

func parseRecipient(key string) (age.Recipient, error) {
	if HasPrivateKey(key) {
		return nil, errors.New("a private key, which must not be on the masters (allowed: its public key, age1...)")
	}
	//lint:ignore SA1019 NewKey makes these, because they fit in a flag
	if recipient, err := age.ParseX25519Recipient(key); err == nil {
		return recipient, nil
	}
	if recipient, err := age.ParseHybridRecipient(key); err == nil {
		return recipient, nil
	}
	return nil, fmt.Errorf("%.80q is malformed (allowed: a public key, age1..., as meros backup key FILE prints it)", key)
}

// Abbreviated returns the keys as Info.Keys has them.
func (r Recipients) Abbreviated() []string { return abbreviate(r.public) }

// Include reports whether a private key decrypts what is encrypted to r.
func (r Recipients) Include(key Key) bool {
	return slices.ContainsFunc(key.public, func(public string) bool { return slices.Contains(r.public, public) })
}

// encryptedSize returns the size of an age file, each of whose chunks has a tag.
func (r Recipients) encryptedSize(plain int64) int64 {
	const chunk, tag = 64 << 10, 16
	return r.emptySize + plain + max(plain-1, 0)/chunk*tag
}

// namingKey returns the key from which the names of files' copies are made.
func (r Recipients) namingKey(salt []byte) []byte {
	mac := hmac.New(sha256.New, salt)
	mac.Write([]byte(strings.Join(r.public, " ")))
	return mac.Sum(nil)
}
