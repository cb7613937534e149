package server

import (
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/master/filestore"
)

func TestFileStoreFlags_KeysAndProxy(t *testing.T) {
	t.Setenv("AWS_ACCESS_KEY_ID", "made-up")
	t.Setenv("AWS_SECRET_ACCESS_KEY", "made-up")
	t.Setenv("AWS_SESSION_TOKEN", "from-environment")
	tokens := make(chan string, 1)
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		tokens <- r.Header.Get("X-Amz-Security-Token")
		w.WriteHeader(http.StatusNoContent)
	}))
	defer proxy.Close()
	origin := httptest.NewServer(http.NotFoundHandler())
	defer origin.Close()
	bucket := "s3://jobs?region=any&endpoint=" + origin.URL + "&proxy=" + proxy.URL
	for want, f := range map[string]fileStoreFlags{
		"from-environment": {},
		"from-command":     {credentials: `echo {"Version":1,"AccessKeyId":"a","SecretAccessKey":"s","SessionToken":"from-command"}`},
	} {
		store, err := f.open(bucket)
		require.NoError(t, err)
		require.NoError(t, store.Delete(t.Context(), "k"))
		require.Len(t, tokens, 1)
		require.Equal(t, want, <-tokens)
	}
	_, err := (&fileStoreFlags{credentials: "/no/such/program"}).open(bucket)
	require.ErrorContains(t, err, "--files-credentials")
}

func TestDefaultRegion_YieldsToARegionalEndpoint(t *testing.T) {
	t.Setenv("AWS_REGION", "us-west-2")
	require.Equal(t, "us-west-2", defaultRegion(""))
	require.Equal(t, "us-west-2", defaultRegion("https://s3.amazonaws.com"))
	require.Empty(t, defaultRegion("https://s3.eu-west-1.amazonaws.com"))
}

func TestStoreOpener_OtherNotations(t *testing.T) {
	var warnings strings.Builder
	var files fileStoreFlags
	var place placeFlags
	cmd := new(cobra.Command)
	cmd.SetErr(&warnings)
	files.add(cmd)
	place.add(cmd)
	for _, open := range []func(string) (filestore.Store, error){files.open, place.opener().open} {
		t.Chdir(t.TempDir())
		for text, advice := range map[string]string{"nas:/backups": "mount", `\\nas\backups`: "mount", "s3:bucket/x": "s3://", "S3:/x": "s3://",
			"~/backups": "absolute", "$HOME/backups": "absolute"} {
			warnings.Reset()
			_, err := open(text)
			require.ErrorContains(t, err, advice)
			meant, err := open("./" + text)
			require.NoError(t, err)
			require.Empty(t, warnings.String())

			require.NoError(t, os.MkdirAll(filepath.Join(text, "data"), 0o700))
			kept, err := open(text)
			require.NoError(t, err)
			require.Equal(t, meant, kept)
			require.Contains(t, warnings.String(), advice)
		}
		_, err := open("s3:id:tiger@bucket")
		require.NotContains(t, err.Error(), "tiger")
	}
}
