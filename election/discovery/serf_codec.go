package discovery

import (
	"encoding/binary"
	"fmt"
	"maps"
	"slices"
	"unicode/utf8"

	"github.com/meros-project/meros/internal/base/msgpackhead"
)

// Serf's tags are a marker byte and a msgpack map of strings.
const serfTagsMark = 0xff

// The first bytes of msgpack values.
const (
	fixMap  = 0x80
	fixStr  = 0xa0
	str16   = 0xda
	array32 = 0xdd
	map16   = 0xde
	map32   = 0xdf
)

func appendString(b []byte, s string) []byte {
	if len(s) < 32 {
		return append(append(b, fixStr|byte(len(s))), s...)
	}
	return append(binary.BigEndian.AppendUint16(append(b, str16), uint16(len(s))), s...)
}

func appendUint(b []byte, n uint64) []byte { return binary.BigEndian.AppendUint64(append(b, 0xcf), n) }

// encodeSerfTags encodes valid tags and adds TagCluster.
func encodeSerfTags(tags map[string]string, cluster string) ([]byte, error) {
	all := map[string]string{}
	maps.Copy(all, tags)
	all[TagCluster] = cluster
	b := binary.BigEndian.AppendUint16([]byte{serfTagsMark, map16}, uint16(len(all)))
	for _, k := range slices.Sorted(maps.Keys(all)) {
		b = appendString(appendString(b, k), all[k])
	}
	if len(b) > maxMeta {
		return nil, fmt.Errorf("discovery: tags have %d bytes in Serf's format with the cluster's name, at most %d are allowed", len(b), maxMeta)
	}
	return b, nil
}

func decodeSerfTags(b []byte) (map[string]string, error) {
	c, tags := &cursor{buf: b, pos: 1, max: len(b)}, map[string]string{}
	n, isMap, err := c.container()
	if err != nil || !isMap {
		return map[string]string{}, errMeta
	}
	for range n / 2 {
		k, keyErr := c.value()
		v, valueErr := c.value()
		if keyErr != nil || valueErr != nil || k.kind != 's' || v.kind != 's' || !utf8.Valid(k.raw) || !utf8.Valid(v.raw) {
			return map[string]string{}, errMeta
		}
		tags[string(k.raw)] = string(v.raw)
	}
	return tags, nil
}

// serfClock returns the field LTime of the state that Serf agents exchange.
func serfClock(state []byte) (uint64, bool) {
	if len(state) == 0 || state[0] != serfPushPull {
		return 0, false
	}
	c := &cursor{buf: state, pos: 1, max: len(state)}
	n, isMap, err := c.container()
	for ; isMap && n > 0 && err == nil; n -= 2 {
		var key value
		if key, err = c.value(); err == nil && string(key.raw) == "LTime" {
			v, err := c.value()
			return uint64(v.num), err == nil && v.kind == 'i' && v.num >= 0
		}
		if err == nil {
			err = c.skip()
		}
	}
	return 0, false
}

// container reads the header of a map or an array and returns how many values follow it, keys
// included. At any other value it reads nothing and returns -1.
func (c *cursor) container() (values int64, isMap bool, err error) {
	b, err := c.byte()
	if err != nil {
		return 0, false, err
	}
	h := msgpackhead.Of(b)
	if h.Kind != msgpackhead.Map && h.Kind != msgpackhead.Array {
		c.pos--
		return -1, false, nil
	}
	n, err := c.headerNumber(h)
	if h.Kind == msgpackhead.Map {
		return 2 * n, true, err
	}
	return n, false, err
}

// skip reads one value of any depth, without recursion.
func (c *cursor) skip() error {
	for left := int64(1); left > 0; left-- {
		n, _, err := c.container()
		if err == nil && n < 0 {
			_, err = c.value()
		}
		if err != nil {
			return err
		}
		left += max(n, 0)
	}
	return nil
}
