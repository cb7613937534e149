// Package files is the protocol of the cluster's file store: references, trees and the client. The
// server is package fileserver. References and trees are stored, so their formats only grow.
package files

import (
	"bytes"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"fmt"
	"hash"
	"io"
	"strconv"
	"strings"

	"github.com/meros-project/meros/offer"
)

// Limits in bytes.
const (
	MaxFile  = 100 << 30
	MaxValue = 64 << 20
)

// A Kind says what a stored file holds.
type Kind string

// The kinds. Trees and values may contain references, and pin what those refer to.
const (
	KindFile  Kind = "f"
	KindTree  Kind = "t"
	KindValue Kind = "v" // a function's input or result
)

// Content identifies bytes.
type Content struct {
	Kind   Kind   `json:"kind"`
	Digest string `json:"sha256"`
	Size   int64  `json:"size"`
}

var maxSizes = map[Kind]int64{KindFile: MaxFile, KindTree: maxTreeBytes, KindValue: MaxValue}

// hexDigits is a table, because the branches of a comparison are unpredictable on a digest.
var hexDigits = func() (is [256]bool) {
	for _, digit := range "0123456789abcdef" {
		is[digit] = true
	}
	return is
}()

// isHex reports whether text is n lower-case hexadecimal digits.
func isHex(text string, n int) bool {
	for i := range len(text) {
		if !hexDigits[text[i]] {
			return false
		}
	}
	return len(text) == n
}

// Validate checks untrusted content.
func (c Content) Validate() error {
	most := maxSizes[c.Kind]
	switch {
	case most == 0:
		return fmt.Errorf("kind %.20q (allowed: f, t or v)", c.Kind)
	case !isHex(c.Digest, 64):
		return fmt.Errorf("digest %.80q (allowed: SHA-256 as 64 hexadecimal digits)", c.Digest)
	case c.Size < 0:
		return errors.New("the size is unknown (required: Content-Length)")
	case c.Size > most:
		return fmt.Errorf("it has %d bytes (allowed: at most %d)", c.Size, most)
	}
	return nil
}

// A Ref is a parsed offer.FileRef. Only masters can make or check its MAC, so that a digest alone
// permits nothing.
type Ref struct {
	Content
	Space string // of a tenant; see SpaceOf
	MAC   string
}

const (
	marker      = "meros-file:"
	maxRefBytes = 160
)

// SpaceOf returns the part of the store that has a tenant's files. Operators are the tenant "".
func SpaceOf(tenant string) string {
	sum := sha256.Sum256([]byte(tenant))
	return hex.EncodeToString(sum[:8])
}

// Key names the file within its cluster.
func (r Ref) Key() string { return r.Space + "/" + r.Digest }

// Text undoes Parse.
func (r Ref) Text() offer.FileRef {
	return offer.FileRef(marker + string(r.Kind) + "-" + r.Space + "-" + r.Digest + "-" + strconv.FormatInt(r.Size, 10) + "-" + r.MAC)
}

// Parse checks the form of a reference.
func Parse(text offer.FileRef) (Ref, error) {
	r, rest, ok := cutRef(string(text))
	if !ok || rest != "" {
		return Ref{}, fmt.Errorf("%.160q is no reference to a stored file", text)
	}
	return r, r.Validate()
}

// IsRef reports whether data begins like a reference, which JSON never does.
func IsRef(data []byte) bool { return bytes.HasPrefix(data, []byte(marker)) }

// cutRef reads meros-file:KIND-SPACE-DIGEST-SIZE-MAC from the start of text. A regular expression would
// take longer than reading a small file does.
func cutRef(text string) (r Ref, rest string, ok bool) {
	const macDigits, maxSizeDigits = 32, 15
	rest, marked := strings.CutPrefix(text, marker)
	var fields [4]string
	for i := range fields {
		fields[i], rest, _ = strings.Cut(rest, "-")
	}
	if !marked || len(rest) < macDigits {
		return Ref{}, "", false
	}
	size, _ := strconv.ParseInt(fields[3], 10, 64)
	r = Ref{Content{Kind(fields[0]), fields[2], size}, fields[1], rest[:macDigits]}
	plainSize := len(fields[3]) <= maxSizeDigits && strconv.FormatInt(size, 10) == fields[3]
	allHex := isHex(r.Space, 16) && isHex(r.Digest, 64) && isHex(r.MAC, macDigits)
	return r, rest[macDigits:], plainSize && allHex && maxSizes[r.Kind] > 0
}

// encodedMarkers has the marker in base64, from each offset at which a group of three bytes may begin.
var encodedMarkers = func() (all [3][]byte) {
	for skip := range all {
		all[skip] = base64.StdEncoding.AppendEncode(nil, []byte(marker[skip:skip+9]))
	}
	return all
}()

// Scan reports the references in data of any format, also those in base64, as JSON has bytes.
func Scan(data []byte, found func(Ref)) {
	each := func(needle []byte, decode func([]byte) []byte) {
		for rest := data; ; rest = rest[len(needle):] {
			i := bytes.Index(rest, needle)
			if i < 0 {
				return
			}
			rest = rest[i:]
			plain := decode(rest)
			if r, _, ok := cutRef(string(plain[:min(len(plain), maxRefBytes)])); ok {
				found(r)
			}
		}
	}
	each([]byte(marker), func(b []byte) []byte { return b })
	for skip, needle := range encodedMarkers {
		each(needle, func(b []byte) []byte {
			b = b[:min(len(b), 256)]
			if end := bytes.IndexAny(b, `="`); end >= 0 {
				b = b[:end]
			}
			plain, _ := base64.RawStdEncoding.AppendDecode([]byte(marker[:skip]), b) // up to what is no base64
			return plain
		})
	}
}

// ScanStream is Scan for all that r has. It may report a reference twice.
func ScanStream(r io.Reader, found func(Ref)) error {
	const overlap = 512 // more than a reference in base64
	buf := make([]byte, 64<<10)
	for n := 0; ; {
		more, err := r.Read(buf[n:])
		n += more
		switch {
		case err == io.EOF:
			Scan(buf[:n], found)
			return nil
		case err != nil:
			return err
		case n == len(buf):
			Scan(buf, found)
			n = copy(buf, buf[n-overlap:])
		}
	}
}

// ErrDigest means that bytes are not those that a digest names.
var ErrDigest = errors.New("the content does not match its SHA-256 digest")

// Verified returns a reader of c that fails with ErrDigest in place of its last bytes if r has others.
func Verified(r io.Reader, c Content) io.Reader {
	return &verifier{r: r, want: c.Digest, left: c.Size, sum: sha256.New()}
}

type verifier struct {
	r    io.Reader
	want string
	left int64
	sum  hash.Hash
}

func (v *verifier) Read(p []byte) (n int, err error) {
	if v.left > 0 {
		n, err = v.r.Read(p[:min(int64(len(p)), v.left)])
		v.sum.Write(p[:n])
		v.left -= int64(n)
	}
	switch {
	case v.left > 0 && err != io.EOF:
		return n, err
	case v.left > 0 || hex.EncodeToString(v.sum.Sum(nil)) != v.want:
		return 0, ErrDigest
	}
	return n, io.EOF
}

// HashBytes is Hash for content in memory.
func HashBytes(kind Kind, data []byte) Content {
	sum := sha256.Sum256(data)
	return Content{kind, hex.EncodeToString(sum[:]), int64(len(data))}
}

// Hash reads r to its end.
func Hash(kind Kind, r io.Reader) (Content, error) {
	sum := sha256.New()
	size, err := Copy(sum, r)
	return Content{kind, hex.EncodeToString(sum.Sum(nil)), size}, err
}
