package volumetar

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"os"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

func archiveOf(t testing.TB, name string, content []byte) []byte {
	var b bytes.Buffer
	w := tar.NewWriter(&b)
	require.NoError(t, w.WriteHeader(&tar.Header{Name: name, Size: int64(len(content))}))
	_, err := w.Write(content)
	require.NoError(t, err)
	require.NoError(t, w.Close())
	return b.Bytes()
}

func gzipped(t testing.TB, plain []byte) []byte {
	var b bytes.Buffer
	w := gzip.NewWriter(&b)
	_, err := w.Write(plain)
	require.NoError(t, err)
	require.NoError(t, w.Close())
	return b.Bytes()
}

// check checks a file for a volume of 1 MiB.
func check(t *testing.T, file []byte) (Summary, error) {
	r, err := Decompress(bytes.NewReader(file))
	if err == nil {
		r, err = CheckStart(r)
	}
	if err != nil {
		return Summary{}, err
	}
	return Check(t.Context(), r, 1<<20)
}

func TestCheck_Refuses(t *testing.T) {
	good := archiveOf(t, "a", []byte("data"))
	wrongSum := gzipped(t, good)
	wrongSum[len(wrongSum)-6]++
	for want, file := range map[string][]byte{
		"it has 0 bytes":        nil,
		"it is no tar archive":  bytes.Repeat([]byte("text "), 200),
		"no entries":            make([]byte, 2048),
		"is cut off":            good[:1024],
		"invalid checksum":      wrongSum,
		"follow the end marker": slices.Concat(good, good),
		`with ".."`:             archiveOf(t, "../a", nil),
		"the volume's 1 MiB":    archiveOf(t, "a", bytes.Repeat([]byte("x"), 2<<20)),
	} {
		_, err := check(t, file)
		require.ErrorContains(t, err, want)
	}
}

func TestCheck_FindsHolesOnlyWhereThereWereSome(t *testing.T) {
	stored, err := os.ReadFile("testdata/sparse-attributes.tar")
	require.NoError(t, err)
	for want, file := range map[Summary][]byte{
		{Data: 8192}:     archiveOf(t, "preallocated", make([]byte, 8192)),
		{Holes: 2 << 20}: gzipped(t, archiveOf(t, "saved-by-release-4", make([]byte, 2<<20))),
		{Data: 3*4096 + 29, Holes: 8<<20 - 3*4096, HasAttributes: true}: stored,
	} {
		got, err := check(t, file)
		require.NoError(t, err)
		require.Equal(t, want, got)
	}
}

func TestAttributesOf_OmitsPrivileges(t *testing.T) {
	var omitted Omitted
	kept := AttributesOf(&tar.Header{Name: "é\n", PAXRecords: map[string]string{
		"SCHILY.xattr.user.a": "1", "SCHILY.xattr.security.capability": "2", "SCHILY.xattr.trusted.b": "3"}}, omitted.Add)
	require.Equal(t, Attributes{"user.a": "1"}, kept)
	require.Contains(t, omitted.Warning(), `"security.capability" of "\u00e9\n", "trusted.b"`)
}

func FuzzCheck(f *testing.F) {
	good := archiveOf(f, "a", []byte("data"))
	f.Add(good)
	f.Add(gzipped(f, good))
	f.Fuzz(func(t *testing.T, file []byte) {
		plain, plainErr := check(t, file)
		if !bytes.HasPrefix(file, []byte("\x1f\x8b")) {
			packed, packedErr := check(t, gzipped(t, file))
			require.Equal(t, plain, packed)
			require.Equal(t, plainErr == nil, packedErr == nil)
		}
	})
}
