package msgpackhead

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/vmihailenco/msgpack/v5"
)

// The library must read the same number from the same count of bytes, for every first byte.
func FuzzHead(f *testing.F) {
	f.Add([]byte{1, 2, 3, 4, 5, 6, 7, 8})
	f.Add([]byte{0x80, 0xff, 0, 1, 2, 3, 4, 5})
	f.Fuzz(func(t *testing.T, rest []byte) {
		rest = append(bytes.Clone(rest), make([]byte, 9)...)
		for code := range 256 {
			h := Of(byte(code))
			in := bytes.NewReader(append([]byte{byte(code)}, rest...))
			d := msgpack.NewDecoder(in)
			number, width := h.Number(rest[:h.Width]), int(h.Width)
			var want any = number
			var err error
			switch h.Kind {
			case Invalid:
				require.Equal(t, 0xc1, code)
				continue
			case Nil:
				err = d.DecodeNil()
			case Bool:
				var truth bool
				truth, err = d.DecodeBool()
				require.Equal(t, truth, number == 1)
			case Int, Uint:
				want, err = d.DecodeInt64()
			case Float:
				_, err = d.DecodeFloat64()
			case Bytes:
				want, err = d.DecodeBytesLen()
			case Ext:
				_, want, err = d.DecodeExtHeader()
				width++
			case Array:
				want, err = d.DecodeArrayLen()
			case Map:
				want, err = d.DecodeMapLen()
			}
			require.NoError(t, err, "%#x", code)
			require.EqualValues(t, want, number, "%#x", code)
			require.Equal(t, len(rest)-in.Len(), width, "%#x", code)
		}
	})
}
