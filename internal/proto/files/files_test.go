package files_test

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/proto/files"
	"github.com/meros-project/meros/offer"
)

func refTo(text string) files.Ref {
	content, _ := files.Hash(files.KindFile, strings.NewReader(text))
	return files.Ref{content, files.SpaceOf(""), strings.Repeat("0", 32)}
}

// A reference that a scan misses would be deleted while it is in use.
func FuzzScan(f *testing.F) {
	for _, before := range []string{"", "a", "ab", "meros-file:"} {
		for _, after := range []string{"", "a", "ab", "\xff"} {
			f.Add([]byte(before), []byte(after))
		}
	}
	f.Fuzz(func(t *testing.T, before, after []byte) {
		ref := refTo("x")
		plain := bytes.Join([][]byte{before, after}, []byte(ref.Text()))
		encoded, _ := json.Marshal(plain)
		for _, data := range [][]byte{plain, encoded} {
			var found []files.Ref
			files.Scan(data, func(r files.Ref) { found = append(found, r) })
			require.Contains(t, found, ref)
		}
		if r, err := files.Parse(offer.FileRef(before)); err == nil {
			require.EqualValues(t, before, r.Text())
		}
	})
}

func FuzzParseTree(f *testing.F) {
	for _, entry := range []string{`"path": "a/b"`, `"path": "../a"`, `"path": "/a"`, `"path": "a", "mode": 8388608`} {
		f.Add([]byte(`{"entries": [{` + entry + `, "ref": "` + string(refTo("").Text()) + `"}]}`))
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		tree, _ := files.ParseTree(data)
		for _, e := range tree.Entries {
			require.True(t, filepath.IsLocal(e.Path))
			require.Equal(t, e.Mode.Perm(), e.Mode)
		}
	})
}

// breaking serves three bytes of its text for each request.
type breaking string

func (b breaking) RoundTrip(r *http.Request) (*http.Response, error) {
	offset, _ := strconv.Atoi(r.URL.Query().Get("offset"))
	part := strings.NewReader(string(b[offset:min(offset+3, len(b))]))
	return &http.Response{StatusCode: http.StatusOK, Body: io.NopCloser(io.MultiReader(part, iotest.ErrReader(errors.New("reset"))))}, nil
}

func TestOpen_ResumesAndChecks(t *testing.T) {
	for served, want := range map[string]error{"content": nil, "CONTENT": files.ErrDigest} {
		r, err := (&files.Client{Transport: breaking(served)}).Open(t.Context(), refTo("content").Text())
		require.NoError(t, err)
		got, err := io.ReadAll(r)
		require.ErrorIs(t, err, want)
		require.Equal(t, want == nil, len(got) == len(served))
		require.NoError(t, r.Close())
	}
}
