package auditlog_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/access"
	"github.com/meros-project/meros/offer/access/auditlog"
)

func principals(t *testing.T, path string) (names []string) {
	text, err := os.ReadFile(path)
	require.NoError(t, err)
	for line := range bytes.Lines(text) {
		var r access.Record
		if json.Unmarshal(line, &r) != nil {
			r.Principal = "torn"
		}
		names = append(names, r.Principal)
	}
	return names
}

func TestRotationKeepsTheNewest(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "audit.log")
	line, _ := json.Marshal(access.Record{Principal: "0"})
	f, err := auditlog.Open(auditlog.Config{Path: path, MaxSize: 2 * int64(len(line)+1), Keep: 2})
	require.NoError(t, err)
	for i := range 9 {
		f.Audit(access.Record{Principal: fmt.Sprint(i)})
	}
	require.NoError(t, f.Close())
	f.Audit(access.Record{Principal: "late"})
	require.Equal(t, [][]string{{"4", "5"}, {"6", "7"}, {"8"}}, [][]string{principals(t, path+".2"), principals(t, path+".1"), principals(t, path)})
	require.NoFileExists(t, path+".3")
	info, err := os.Stat(path)
	require.NoError(t, err)
	require.Equal(t, os.FileMode(0o600), info.Mode())
}

func TestALineStaysOneLine(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "audit.log")
	require.NoError(t, os.WriteFile(path, []byte(`{"time":`), 0o600)) // as a crash leaves it
	f, err := auditlog.Open(auditlog.Config{Path: path})
	require.NoError(t, err)
	f.Audit(access.Record{Principal: "a\n{}"})
	require.NoError(t, f.Close())
	require.Equal(t, []string{"torn", "a\n{}"}, principals(t, path))
}

func TestAFailureIsReportedOnceAndCounted(t *testing.T) {
	t.Parallel()
	dir := filepath.Join(t.TempDir(), "logs")
	path := filepath.Join(dir, "audit.log")
	_, err := auditlog.Open(auditlog.Config{Path: path})
	require.ErrorContains(t, err, path)
	require.NoError(t, os.Mkdir(dir, 0o700))
	var log strings.Builder
	f, err := auditlog.Open(auditlog.Config{Path: path, MaxSize: 1, Logger: slog.New(slog.NewTextHandler(&log, nil))})
	require.NoError(t, err)
	f.Audit(access.Record{})
	require.NoError(t, os.RemoveAll(dir))
	f.Audit(access.Record{})
	f.Audit(access.Record{})
	require.NoError(t, os.Mkdir(dir, 0o700))
	f.Audit(access.Record{Principal: "again"})
	require.NoError(t, f.Close())
	require.Equal(t, []string{"again"}, principals(t, path))
	require.Equal(t, 2, strings.Count(log.String(), "\n"))
	require.Contains(t, log.String(), "dropped=2")
}

// Operators keep old logs and parse them with their own tools, so names and values must stay. The
// fixture has every field and every result.
func TestFixtureOpens(t *testing.T) {
	t.Parallel()
	at := time.Date(2026, 3, 2, 9, 30, 0, 500_000_000, time.UTC)
	want := []access.Record{
		{Time: at, Component: "marathon", Principal: "alice", Groups: []string{"team-a"}, Credential: "token 3f2a9c01", From: "10.0.0.9:40112",
			Request: "POST /v2/apps", Action: access.WriteApp, Object: access.Object{Name: "/team-a/web", Owner: "marathon"}, Result: access.Allowed, Status: 201},
		{Time: at, Component: "master", Principal: "alice", From: "10.0.0.9:40113", Request: "Accept", Action: access.RunAs,
			Object: access.Object{Role: "team-a", User: "root"}, Tasks: []offer.TaskID{"t-1", "t-2"}, Result: access.WouldDeny},
		{Time: at, Component: "slave", Principal: "bob", From: "10.0.0.8:40114", Request: "GET /files/read", Action: access.ReadTask,
			Object: access.Object{Framework: "f-1", FrameworkName: "etl", Owner: "alice", Task: "t-1", Slave: "s-1"}, Result: access.Denied},
		{Time: at, Component: "chronos", From: "10.0.0.7:40115", Request: "GET /scheduler/jobs", Result: access.Unauthenticated},
	}
	stored, err := os.ReadFile("testdata/audit.jsonl")
	require.NoError(t, err)
	var got []access.Record
	for line := range bytes.Lines(stored) {
		var r access.Record
		require.NoError(t, json.Unmarshal(line, &r))
		got = append(got, r)
	}
	require.Equal(t, want, got)

	// The log is continued after the old lines, in the same format.
	path := filepath.Join(t.TempDir(), "audit.log")
	require.NoError(t, os.WriteFile(path, stored, 0o600))
	f, err := auditlog.Open(auditlog.Config{Path: path})
	require.NoError(t, err)
	for _, r := range want {
		f.Audit(r)
	}
	require.NoError(t, f.Close())
	written, err := os.ReadFile(path)
	require.NoError(t, err)
	require.Equal(t, string(stored)+string(stored), string(written))
}
