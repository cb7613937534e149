package envelope

import (
	"bytes"
	"compress/flate"
	"io"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// maxStatus is what a slave takes in one status.
const maxStatus = 64 << 10

func TestLocalStep_LargestFitsTwoStatuses(t *testing.T) {
	s := LocalStep{Key: strings.Repeat("k", MaxKey), Program: strings.Repeat("<", maxProgram), State: 99, Reason: 99,
		Task: bytes.Repeat([]byte("t"), MaxReport), Data: bytes.Repeat([]byte("\n"), MaxReport+1)}
	pieces := s.Encode()
	require.Len(t, pieces, 2)
	require.LessOrEqual(t, max(len(pieces[0]), len(pieces[1])), maxStatus)

	first, second := ParseLocalStep(pieces[0]), ParseLocalStep(pieces[1])
	require.True(t, first.More)
	second.Task = first.Task
	require.Equal(t, s, *second)
}

// Workers and launchers of different releases exchange these bytes.
func TestLocalStep_Encoding(t *testing.T) {
	const data = "\x00meros-local\x00" + `{"key":"k","program":"p","state":5,"reason":1}` + "\n{}\n7"
	s := LocalStep{Key: "k", Program: "p", State: 5, Reason: 1, Task: []byte("{}"), Data: []byte("7")}
	require.Equal(t, [][]byte{[]byte(data)}, s.Encode())
	require.Equal(t, &s, ParseLocalStep([]byte(data)))
	require.Nil(t, ParseReport([]byte(data)), "an earlier release takes it for a plain status")
}

func FuzzParseLocalStep(f *testing.F) {
	f.Add(LocalStep{Key: "k", Task: []byte("{}"), Data: []byte("7")}.Encode()[0])
	f.Add([]byte(localMagic + `{"key":"a:b"}` + "\n\n"))
	f.Add([]byte(localMagic + `{"key":"k"}`))
	f.Fuzz(func(t *testing.T, data []byte) {
		if s := ParseLocalStep(data); s != nil {
			require.NoError(t, ValidateKey(s.Key))
			require.Equal(t, s, ParseLocalStep(s.encode()))
		}
	})
}

// Earlier releases read every batch with a flate reader.
func TestCompressor_WritesPlainDeflate(t *testing.T) {
	var c Compressor
	for _, n := range []int{0, 1, 256, maxStoredBatch - 1, maxStoredBatch, 10 * maxStoredBatch} {
		plain := bytes.Repeat([]byte("x"), n)
		batch := c.deflate(plain)
		require.Equal(t, n >= maxStoredBatch, c.w != nil, "only a large batch makes a compressor")

		got, err := io.ReadAll(flate.NewReader(bytes.NewReader(batch)))
		require.NoError(t, err)
		require.Equal(t, plain, got)
		got, err = inflate(batch)
		require.NoError(t, err)
		require.Equal(t, plain, got)
	}
}
