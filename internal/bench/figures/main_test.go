//go:build integration

package main

import (
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

const samplePage = "Text with 5 s.\n\n" +
	"| fails | 1<!--rate--> | `a/broken` |\n" +
	"| two | 2<!--rate--> a second; 3<!--p50--> ms | `a/good -n 1` |\n" +
	"| renamed | 4<!--gone--> | |\n" +
	"| other | 5<!--rate--> | `b/other` |\n"

func TestUpdate_WritesEachResultAndSurvivesFailures(t *testing.T) {
	path := filepath.Join(t.TempDir(), "page.md")
	require.NoError(t, os.WriteFile(path, []byte(samplePage), 0o644))
	read := func() string {
		page, err := os.ReadFile(path)
		require.NoError(t, err)
		return string(page)
	}
	const result = "a/good rate=1234567 p50=0.250 goal=rate>=2000000 met=false"
	var out strings.Builder
	err := update(t.Context(), path, []string{"a/"}, func(_ context.Context, benchmark string) (string, error) {
		if benchmark == "a/broken" {
			return "", errors.New("no leader")
		}
		require.Contains(t, read(), "| fails | –<")
		return result, nil
	}, &out)
	require.EqualError(t, err, "a/broken: no leader\na/good -n 1: the result lacks gone")
	require.Contains(t, out.String(), result)
	want := strings.NewReplacer("1<", "–<", "2<", "1,230,000<", "3<", "0.25<", "4<", "–<").Replace(samplePage)
	require.Equal(t, want, read())

	ctx, interrupt := context.WithCancel(t.Context())
	defer interrupt()
	err = update(ctx, path, []string{"b/"}, func(context.Context, string) (string, error) {
		interrupt()
		return "", ctx.Err()
	}, io.Discard)
	require.ErrorIs(t, err, context.Canceled)
	require.Equal(t, want, read())

	require.ErrorContains(t, update(t.Context(), path, []string{"c/"}, nil, io.Discard), `no benchmark begins with "c/"`)
}

func TestPage_EveryFigureHasABenchmark(t *testing.T) {
	for _, path := range []string{"../../../docs/performance.md", "../README.md"} {
		page, err := os.ReadFile(path)
		require.NoError(t, err)
		for line, benchmark := range lines(string(page)) {
			require.Equal(t, strings.Contains(line, "<!--"), benchmark != "", line)
		}
	}
}
