package volumes

import (
	"archive/tar"
	"bytes"
	"context"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/core/slavecore"
	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/access"
	"github.com/meros-project/meros/offer/resource"
	"github.com/meros-project/meros/slave/internal/workdir"
)

// A trashTest has the live volume "v" of the role "db", on a disk of 1,000 MiB.
type trashTest struct {
	*Set
	t      *testing.T
	volume resource.Resources
	dir    string
	now    time.Time
	log    bytes.Buffer
	space  func() workdir.Space
}

func withFree(mib uint64) workdir.Space {
	return workdir.Space{Total: 1000 << 20, Free: mib << 20, Used: (1000 - mib) << 20}
}

func newTrashTest(t *testing.T) *trashTest {
	t.Parallel()
	x, work := &trashTest{t: t, now: time.Now(), space: func() workdir.Space { return withFree(500) }}, t.TempDir()
	_, x.volume = volumeOf("db", "v", 1)
	x.Set = New(Env{Log: slog.New(slog.NewTextHandler(&x.log, nil)), Collect: func() {}, Launches: &sync.Mutex{}, Keep: time.Hour, Headroom: 0.2,
		WorkDir: func() string { return work },
		View:    func(context.Context) *slavecore.View { return &slavecore.View{Slave: offer.Slave{Resources: x.volume}} },
		Space:   func() (workdir.Space, uint64) { return x.space(), 10 << 20 },
		Now:     func() time.Time { return x.now },
		Cutoff:  func(age time.Duration) time.Time { return x.now.Add(-age) },

		DeleteSandboxes:  func(context.Context, func() bool) bool { return true },
		DeletedSandboxes: func() string { return work + "/deleted" },
		EndedSandboxes:   func(context.Context) []string { return nil }})
	x.dir = x.create(x.volume, "live")
	return x
}

// create writes each text to a file of a new volume. The first is called "f".
func (x *trashTest) create(volume resource.Resources, texts ...string) string {
	x.Apply(volume, nil)
	dir, _ := x.Dir(&volume[0])
	for i, text := range texts {
		require.NoError(x.t, os.WriteFile(filepath.Join(dir, strings.Repeat("f", i+1)), []byte(text), 0o600))
	}
	return dir
}

func (x *trashTest) destroy(role string, texts ...string) {
	_, volume := volumeOf(role, "old", 64)
	x.create(volume, texts...)
	x.Apply(nil, volume)
	x.now = x.now.Add(time.Second)
	x.SweepTrash(x.t.Context())
}

func (x *trashTest) restart() {
	x.Set = New(x.env)
	x.Recover(nil)
}

func (x *trashTest) entries() []*entry { return x.trash.matching(func(*entry) bool { return true }) }

func (x *trashTest) requireContents(live string, trash ...string) {
	x.t.Helper()
	read := func(dir string) string {
		text, err := os.ReadFile(dir + "/f")
		require.NoError(x.t, err)
		return string(text)
	}
	var got []string
	for _, e := range x.entries() {
		got = append(got, read(e.data()))
	}
	require.Equal(x.t, live, read(x.dir))
	require.Equal(x.t, trash, got)
	onDisk, _ := os.ReadDir(x.trashDir())
	require.Len(x.t, onDisk, len(trash))
}

// ask sends a request of "ops", an operator, or of "ann", a tenant who may even reserve for her role.
func (x *trashTest) ask(caller string, h http.HandlerFunc, method, query string, body []byte) *httptest.ResponseRecorder {
	w := httptest.NewRecorder()
	x.as(caller, h).ServeHTTP(w, httptest.NewRequest(method, "/?"+query, bytes.NewReader(body)))
	return w
}

func (x *trashTest) as(caller string, h http.Handler) http.Handler {
	policy, err := access.Compile(&access.Policy{Rules: []access.Rule{{Principals: []string{"ops"}, Grant: "operator"},
		{Principals: []string{"ann"}, Grant: "tenant", Roles: []string{"db"}},
		{Principals: []string{"ann"}, Actions: []access.Action{access.Reserve}, Roles: []string{"db"}}}})
	require.NoError(x.t, err)
	identify := func(*http.Request) (access.Principal, error) { return access.Principal{Name: caller}, nil }
	return (&access.Checker{Authorizer: policy, Authenticator: access.AuthenticatorFunc(identify)}).Handler(h)
}

func (x *trashTest) recover(id string) *httptest.ResponseRecorder {
	return x.ask("ops", x.RecoverHandler(), "POST", "role=db&id=v&entry="+id, nil)
}

func archiveOf(t *testing.T, text string) []byte {
	var b bytes.Buffer
	w := tar.NewWriter(&b)
	require.NoError(t, w.WriteHeader(&tar.Header{Name: "f", Mode: 0o600, Size: int64(len(text))}))
	_, _ = io.WriteString(w, text)
	require.NoError(t, w.Close())
	return b.Bytes()
}

func TestTrash_KeepsDataUntilTheyExpire(t *testing.T) {
	x := newTrashTest(t)
	x.destroy("db")
	x.destroy("db", "first")
	x.now = x.now.Add(59 * time.Minute)
	x.destroy("db", "second")
	x.restart()
	x.requireContents("live", "first", "second")
	info, err := os.Stat(x.trashDir())
	require.NoError(t, err)
	require.EqualValues(t, 0o700, info.Mode().Perm())

	x.now = x.now.Add(time.Minute)
	x.SweepTrash(t.Context())
	x.requireContents("live", "second")
	require.Contains(t, x.log.String(), "it has expired")

	x.env.Keep = 0
	x.destroy("db", "third")
	x.ask("ops", x.RestoreHandler(), "PUT", "role=db&id=v", archiveOf(t, "new"))
	x.requireContents("new")
}

func TestTrash_PurgesSeveralEntriesWithinOneTickOfTheClock(t *testing.T) {
	x := newTrashTest(t)
	x.destroy("db", "first")
	x.destroy("db", "second")
	x.now = x.now.Add(time.Hour)
	synctest.Test(t, func(t *testing.T) { x.SweepTrash(t.Context()) })
	x.requireContents("live")
}

func TestTrash_UndoesARestore(t *testing.T) {
	x := newTrashTest(t)
	wrong := archiveOf(t, "wrong")
	require.Equal(t, 422, x.ask("ops", x.RestoreHandler(), "PUT", "role=db&id=v", wrong[:1024]).Code)
	require.Equal(t, 400, x.ask("ops", x.RestoreHandler(), "PUT", "role=db&id=v&dry_run=true", wrong).Code)
	x.requireContents("live")

	inode := inodeOf(x.dir)
	id := x.ask("ann", x.RestoreHandler(), "PUT", "role=db&id=v", wrong).Header().Get("Meros-Trash-Entry")
	require.Contains(t, x.log.String(), "caller=ann")
	x.restart()
	for _, slip := range []string{"", id[:len(id)-1], id + "&dryRun", id + "&id=w"} {
		require.GreaterOrEqual(t, x.recover(slip).Code, 400)
		require.GreaterOrEqual(t, x.ask("ops", x.PurgeHandler(), "DELETE", "entry="+slip, nil).Code, 400)
	}
	x.requireContents("wrong", "live")

	require.Equal(t, 200, x.recover(id).Code)
	require.Equal(t, 404, x.recover(id).Code, "a repeated request does not swap them back")
	x.requireContents("live", "wrong")
	require.Equal(t, inode, inodeOf(x.dir))
}

func TestTrash_RefusalsChangeNothing(t *testing.T) {
	x := newTrashTest(t)
	large := strings.Repeat("x", 2<<20)
	x.destroy("web", "foreign")
	x.destroy("db", large)
	x.destroy("db", "fits")
	x.restart() // no entry is measured yet
	view := x.env.View
	x.env.View = func(ctx context.Context) *slavecore.View {
		x.noteLaunch(x.dir)
		return view(ctx)
	}
	for i, why := range []string{`has the role "web"`, "the volume's 1 MiB", "a task has started"} {
		require.Contains(t, x.recover(x.entries()[i].id()).Body.String(), why)
	}
	require.Equal(t, 409, x.ask("ops", x.RestoreHandler(), "PUT", "role=db&id=v", archiveOf(t, "new")).Code)
	x.requireContents("live", "foreign", large, "fits")
}

func TestTrash_SurvivesACrashDuringAReplacement(t *testing.T) {
	for name, c := range map[string]struct {
		upload, exchanged, copied bool
		live                      string
		trash                     []string
	}{
		"RecoveryBeforeExchange": {live: "live", trash: []string{"new"}},
		"RecoveryAfterExchange":  {exchanged: true, live: "new", trash: []string{"live"}},
		"UploadBeforeExchange":   {upload: true, live: "live"},
		"UploadAfterExchange":    {upload: true, exchanged: true, live: "new", trash: []string{"live"}},
		"InodesHaveChanged":      {upload: true, copied: true, live: "live", trash: []string{"new"}},
	} {
		t.Run(name, func(t *testing.T) {
			x := newTrashTest(t)
			x.destroy("db", "new")
			fresh, source := x.entries()[0].data(), x.entries()[0].id()
			if c.upload {
				source = ""
			}
			e, err := x.stageReplacement(&volumeCopy{volume: &x.volume[0], dir: x.dir}, fresh, source)
			require.NoError(t, err)
			if c.exchanged {
				require.NoError(t, replaceDir(e.data(), x.dir))
			}
			if c.copied {
				require.NoError(t, os.Rename(x.dir, x.dir+".old"))
				x.create(x.volume, "live")
			}

			x.restart()
			x.requireContents(c.live, c.trash...)
			if !c.upload && !c.exchanged {
				require.Equal(t, source, x.entries()[0].id())
			}
		})
	}
}

func TestTrash_ReadsStoredAndDamagedRecords(t *testing.T) {
	x := newTrashTest(t)
	x.destroy("db", "kept")
	file := x.entries()[0].recordFile()
	stored, err := os.ReadFile("testdata/entry.json")
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(file, stored, 0o600))
	x.restart()
	require.Equal(t, entryRecord{Volume: "db.1.0", Role: "db", Path: "data", Size: resource.Units(8), Reason: "replaced",
		Labels: map[string]string{"meros.owner": "ann"}, Time: time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC),
		Pending: replacement{New: 12, Old: 11, Source: "trash-0123456789abcdef"}}, x.entries()[0].entryRecord)
	require.Equal(t, string(stored), string(x.entries()[0].encode()))

	require.NoError(t, os.WriteFile(file, bytes.Replace(stored, []byte("2026"), []byte("2016"), 1), 0o600))
	x.restart()
	x.SweepTrash(t.Context())
	x.requireContents("live", "kept")
	require.Equal(t, 200, x.recover(x.entries()[0].id()).Code)
	x.requireContents("kept", "live")
}

func TestTrash_IsClosedToTenants(t *testing.T) {
	x := newTrashTest(t)
	x.destroy("db", "secret")
	id := x.entries()[0].id()
	require.Contains(t, x.ask("ops", x.ServeList, "GET", "trash", nil).Body.String(), id)
	require.Contains(t, x.ask("ops", x.SaveEntryHandler(), "GET", "entry="+id, nil).Body.String(), "secret")

	require.Contains(t, x.ask("ann", x.ServeList, "GET", "trash="+id, nil).Body.String(), `"trash":[],"trash_hidden":true`)
	require.Equal(t, 404, x.ask("ann", x.SaveHandler(), "GET", "role=db&id="+id, nil).Code)
	for method, h := range map[string]http.HandlerFunc{"GET": x.SaveEntryHandler(), "POST": x.RecoverHandler(), "DELETE": x.PurgeHandler()} {
		require.Equal(t, 403, x.ask("ann", h, method, "entry="+id, nil).Code)
	}
	x.requireContents("live", "secret")

	require.Equal(t, 200, x.ask("ops", x.PurgeHandler(), "DELETE", "entry="+id, nil).Code)
	x.requireContents("live")
	require.Regexp(t, "purging.*caller=ops.*"+id, x.log.String())
}

func TestTrash_PurgesFromTheRoleThatHasMost(t *testing.T) {
	lowOnInodes := withFree(500)
	lowOnInodes.InodeUsage = 0.81
	for name, c := range map[string]struct {
		space workdir.Space
		left  []string
	}{
		"EnoughRoom": {withFree(201), []string{"a", "b", "older", "newer"}},
		"Bytes":      {withFree(199), []string{"a", "b", "newer"}},
		"Inodes":     {lowOnInodes, []string{"a", "older", "newer"}},
	} {
		t.Run(name, func(t *testing.T) {
			x := newTrashTest(t)
			x.destroy("modest", "a")
			x.destroy("many", "b", "", "", "", "")
			x.destroy("large", "older")
			x.destroy("large", "newer")
			x.space = func() workdir.Space {
				if onDisk, _ := filepath.Glob(x.env.WorkDir() + "/volumes/*/*/data"); len(onDisk) < 4 {
					return withFree(500)
				}
				return c.space
			}
			x.PurgeForSpace(t.Context(), 0)
			x.requireContents("live", c.left...)
		})
	}
}

func TestTrash_AbortsAReaderOnlyOnAFullDisk(t *testing.T) {
	x := newTrashTest(t)
	x.destroy("db", "read", strings.Repeat("x", 48<<20)) // more than a connection's buffers
	e := x.entries()[0]
	server := httptest.NewServer(x.as("ops", x.SaveEntryHandler()))
	defer server.Close()
	resp, err := server.Client().Get(server.URL + "?entry=" + e.id())
	require.NoError(t, err)
	defer resp.Body.Close()

	x.space = func() workdir.Space { return withFree(10) }
	x.PurgeForSpace(t.Context(), 0)
	x.requireContents("live", "read")

	x.space = func() workdir.Space { return withFree(9) }
	x.PurgeForSpace(t.Context(), 0)
	x.requireContents("live")
	testenv.Eventually(t, "the stalled save has ended", func() bool {
		x.trash.mu.Lock()
		defer x.trash.mu.Unlock()
		return len(e.readers) == 0
	})

	// The connection breaks only if a write had stalled already.
	n, err := io.Copy(io.Discard, resp.Body)
	require.Less(t, n, int64(48<<20))
	require.True(t, err != nil || resp.Trailer.Get("Meros-Error") != "", "the client learns of the failure")
}
