package server

import (
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/stretchr/testify/require"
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
