// Package copyfile is the stored format of the copies that masters keep of the files of jobs.
//
// A copy is the file DIR/copies/CLUSTER/NAME.KEY, where KEY is escaped as in a URL's query. It never
// changes, and its name is never used again. NAME is EPOCHNUMBER-RANDOM-SIZE: the leader's epoch and
// a counter in 16 hexadecimal digits each, 8 random ones, and the content's length in decimal. Names
// therefore sort by age, and a directory can be read without the masters' log.
//
// The content is cut into blocks of 16 KiB, of which the last may be shorter. Each is followed by a
// big-endian CRC-32C of the name, the block's offset in 8 big-endian bytes, and the block. A reader
// thus finds damage before it passes a byte on, wherever it begins.
package copyfile

import (
	"crypto/rand"
	"fmt"
	"net/url"
	"strconv"
	"strings"
)

const (
	// Dir has a directory of copies for each cluster.
	Dir = "copies"
	// ReceiptDir is in a cluster's directory of another store. Each of its files has the names of
	// copies that were moved there, one on a line.
	ReceiptDir = "meros-moved"

	orderDigits, randomDigits = 32, 8
	maxFileName               = 255
)

// A Copy is one version of an object of the file store.
type Copy struct {
	Key  string // within the cluster's directory
	Name string
	Size int64
}

// Order returns the beginning of a name. It sorts above all names with a lower epoch or number.
func Order(epoch, number uint64) string { return fmt.Sprintf("%016x%016x", epoch, number) }

// New names a copy. The random part keeps apart two clusters that were restored from one backup.
func New(epoch, number uint64, key string, size int64) (Copy, error) {
	var random [randomDigits / 2]byte
	_, _ = rand.Read(random[:]) // never fails, see its documentation
	c := Copy{Key: key, Name: fmt.Sprintf("%s-%x-%d", Order(epoch, number), random, size), Size: size}
	if key == "" || size < 0 || len(c.FileName()) > maxFileName {
		return Copy{}, fmt.Errorf("copy of %q with %d bytes (allowed: a key that gives a file name of up to %d bytes)", key, size, maxFileName)
	}
	return c, nil
}

// Parse returns the copy of a key with that name.
func Parse(key, name string) (c Copy, ok bool) {
	order, rest, _ := strings.Cut(name, "-")
	random, digits, _ := strings.Cut(rest, "-")
	size, err := strconv.ParseUint(digits, 10, 62)
	if key == "" || err != nil || !isHex(order, orderDigits) || !isHex(random, randomDigits) {
		return Copy{}, false
	}
	return Copy{Key: key, Name: name, Size: int64(size)}, true
}

func isHex(text string, digits int) bool {
	return len(text) == digits && strings.Trim(text, "0123456789abcdef") == ""
}

// FileName returns the name of the copy's file. It has no separator of paths.
func (c Copy) FileName() string { return c.Name + "." + url.QueryEscape(c.Key) }

// ParseFileName is the inverse of Copy.FileName.
func ParseFileName(file string) (c Copy, ok bool) {
	name, escaped, _ := strings.Cut(file, ".")
	key, err := url.QueryUnescape(escaped)
	c, ok = Parse(key, name)
	if err != nil || !ok || c.FileName() != file {
		return Copy{}, false
	}
	return c, true
}
