package wire

import (
	"fmt"

	"github.com/meros-project/meros/internal/base/msgpackhead"
	"github.com/meros-project/meros/offer"
)

// Limits bound what Scan lets through.
type Limits struct {
	Depth    int // of nested arrays and maps. Defaults to 32, which is also the most
	Elements int // values in all, keys included. Defaults to 1048576
}

const (
	maxDepth    = 32
	maxElements = 1 << 20
)

// The codes of msgpack that Scan compares with, as constants, because the library keeps its own in variables; a test holds the two against
// each other.
const (
	codePosFixedNumHigh = 0x7f
	codeFixedArrayLow   = 0x90
	codeFixedArrayMask  = 0xf
	codeFixedStrLow     = 0xa0
	codeFixedStrMask    = 0x1f
	codeNil             = 0xc0
)

func malformed(format string, args ...any) *offer.Refusal {
	return offer.Refuse(offer.ReasonMalformed, fmt.Sprintf("wire: "+format, args...))
}

func tooLarge(format string, args ...any) *offer.Refusal {
	return offer.Refuse(offer.ReasonTooLarge, fmt.Sprintf("wire: "+format, args...))
}

func unsupported(format string, args ...any) *offer.Refusal {
	return offer.Refuse(offer.ReasonUnsupported, fmt.Sprintf("wire: "+format, args...))
}

// Scan checks that b is exactly one msgpack value that is safe to decode: every length that it declares fits the bytes that are left,
// and nesting and number of elements are within the limits. It neither recurses nor allocates, unless it fails.
func Scan(b []byte, l Limits) error {
	if l.Depth <= 0 || l.Depth > maxDepth {
		l.Depth = maxDepth
	}
	if l.Elements <= 0 {
		l.Elements = maxElements
	}
	var open [maxDepth]int // how many values each open container still wants
	depth, elements := 0, 0
	for p := 0; ; {
		if elements++; elements > l.Elements {
			return tooLarge("more than %d elements", l.Elements)
		}
		size, items := 0, 0
		switch { // the common cases first
		case p < len(b) && b[p] <= codePosFixedNumHigh:
			size = 1
		case p < len(b) && b[p]&^codeFixedStrMask == codeFixedStrLow && int(b[p]&codeFixedStrMask) < len(b)-p:
			size = 1 + int(b[p]&codeFixedStrMask)
		case p < len(b) && b[p]&^codeFixedArrayMask == codeFixedArrayLow:
			size, items = 1, int(b[p]&codeFixedArrayMask)
		case p < len(b) && b[p] == codeNil:
			size = 1
		default:
			var err error
			if size, items, err = head(b, p); err != nil {
				return err
			}
		}
		p += size
		if items > 0 {
			if items > len(b)-p {
				return malformed("byte %d: %d elements declared, %d bytes left", p, items, len(b)-p)
			}
			if depth == l.Depth {
				return tooLarge("byte %d: nested deeper than %d", p, l.Depth)
			}
			open[depth] = items
			depth++
			continue
		}
		for depth > 0 {
			if open[depth-1]--; open[depth-1] > 0 {
				break
			}
			depth--
		}
		if depth == 0 {
			if p != len(b) {
				return malformed("byte %d: %d bytes after the end", p, len(b)-p)
			}
			return nil
		}
	}
}

// head reads the value that begins at b[p]: how many bytes it has, without the elements that follow it when it is an array or a map, and
// how many of these there are.
func head(b []byte, p int) (size, items int, err error) {
	if p >= len(b) {
		return 0, 0, malformed("byte %d: the end came too early", p)
	}
	h := msgpackhead.Of(b[p])
	prefix, body := 1+int(h.Width), 0
	switch {
	case h.Kind == msgpackhead.Invalid:
		return 0, 0, malformed("byte %d: code %#x is not msgpack", p, b[p])
	case h.Kind == msgpackhead.Uint || h.Kind == msgpackhead.Int || h.Kind == msgpackhead.Float:
		prefix, body = 1, int(h.Width) // the value is of no interest
	case len(b)-p < prefix:
		return 0, 0, malformed("byte %d: the end came too early", p)
	}
	switch n := int(h.Number(b[p+1 : p+prefix])); h.Kind {
	case msgpackhead.Bytes:
		body = n
	case msgpackhead.Ext:
		body = 1 + n
	case msgpackhead.Array:
		items = n
	case msgpackhead.Map:
		items = 2 * n
	}
	if body > len(b)-p-prefix {
		return 0, 0, malformed("byte %d: %d bytes declared, %d left", p, body, len(b)-p-prefix)
	}
	return prefix + body, items, nil
}
