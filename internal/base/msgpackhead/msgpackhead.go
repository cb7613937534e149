// Package msgpackhead reads the header of a msgpack value, for the scanners that bound a message
// before a library decodes it.
package msgpackhead

// A Kind is a family of msgpack formats.
type Kind uint8

// The comments say what a header's number means.
const (
	Invalid Kind = iota
	Nil
	Bool  // 0 or 1
	Uint  // the value, which wraps above math.MaxInt64
	Int   // the value
	Float // the bits
	Bytes // the length of the string or byte string that follows
	Ext   // the length of the data, which follows a type byte
	Array // the number of elements
	Map   // the number of pairs
)

// A Head is what the first byte of a value says.
type Head struct {
	Kind   Kind
	Width  uint8 // how many further bytes hold the header's number
	inline int8  // the number, if Width is 0
}

// Of returns the Head of a value that begins with code.
func Of(code byte) Head {
	switch {
	case code <= 0x7f || code >= 0xe0:
		return Head{Int, 0, int8(code)}
	case code <= 0x8f:
		return Head{Map, 0, int8(code & 0x0f)}
	case code <= 0x9f:
		return Head{Array, 0, int8(code & 0x0f)}
	case code <= 0xbf:
		return Head{Bytes, 0, int8(code & 0x1f)}
	}
	return heads[code]
}

var heads = [...]Head{
	0xc0: {Nil, 0, 0},
	0xc2: {Bool, 0, 0}, {Bool, 0, 1},
	0xc4: {Bytes, 1, 0}, {Bytes, 2, 0}, {Bytes, 4, 0},
	0xc7: {Ext, 1, 0}, {Ext, 2, 0}, {Ext, 4, 0},
	0xca: {Float, 4, 0}, {Float, 8, 0},
	0xcc: {Uint, 1, 0}, {Uint, 2, 0}, {Uint, 4, 0}, {Uint, 8, 0},
	0xd0: {Int, 1, 0}, {Int, 2, 0}, {Int, 4, 0}, {Int, 8, 0},
	0xd4: {Ext, 0, 1}, {Ext, 0, 2}, {Ext, 0, 4}, {Ext, 0, 8}, {Ext, 0, 16},
	0xd9: {Bytes, 1, 0}, {Bytes, 2, 0}, {Bytes, 4, 0},
	0xdc: {Array, 2, 0}, {Array, 4, 0},
	0xde: {Map, 2, 0}, {Map, 4, 0},
}

// Number returns the header's number, given the Width bytes after the first.
func (h Head) Number(rest []byte) int64 {
	n := int64(h.inline)
	if h.Kind == Int && len(rest) > 0 && rest[0] >= 0x80 {
		n = -1 // extends the sign
	}
	for _, b := range rest {
		n = n<<8 | int64(b)
	}
	return n
}
