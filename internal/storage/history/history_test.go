package history

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"
	"unicode/utf8"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/access"
	"github.com/meros-project/meros/offer/resource"
)

var (
	writeFixture = flag.String("write-fixture", "", "write the fixture of a new format to this `directory`")
	epoch        = time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	roomy        = Limits{Count: 1000, Age: 1000 * time.Hour}
)

func open(t testing.TB, dir string, limits Limits) *Store {
	s, err := Open(dir, limits, slog.New(slog.DiscardHandler))
	require.NoError(t, err)
	t.Cleanup(func() {
		assert.NoError(t, s.tasks.endSegment())
		assert.NoError(t, s.executorTasks.endSegment())
	})
	return s
}

// record returns a finished task that ended n seconds after the epoch.
func record(slave offer.SlaveID, n int) *Record {
	return &Record{Key: Key{epoch.Add(time.Duration(n) * time.Second), slave, "f-1", offer.TaskID(fmt.Sprint("t", n))},
		State: offer.Finished, Started: epoch, Command: "true"}
}

// peer serves a store as a slave does, and counts the records that it sends.
func peer(id offer.SlaveID, s *Store, sent *int) Peer {
	p := Peer{Slave: id, Hostname: "host-" + string(id)}
	p.Link = NewLink(func(m *message.HistoryQuery) {
		answer := s.Answer(context.Background(), id, m, nil, nil)
		*sent += len(decodeAll(answer.Records))
		p.Link.Deliver(answer)
	})
	return p
}

func all(t *testing.T, s *Store) []Record {
	result, err := Ask(t.Context(), &Query{Limit: MaxLimit}, []Peer{peer("s-1", s, new(int))}, nil)
	require.NoError(t, err)
	require.Empty(t, result.Missing)
	return result.Records
}

func ids(records []Record) (out []string) {
	for _, r := range records {
		out = append(out, string(r.ID))
	}
	return out
}

func fixtureRecords() []Record {
	return []Record{
		{Key: Key{epoch.Add(time.Hour), "s-1", "f-2", "call-1"}, State: offer.Finished, Role: "*", Started: epoch, Executor: "worker", Function: "resize"},
		{Key: Key{epoch.Add(time.Minute + 5), "s-1", "f-1", "render-7"}, State: offer.Failed, Name: "render é", Role: "team/a", FrameworkName: "batch",
			Owner: "ann", Started: epoch, Reason: offer.ReasonContainerLimitationMemory, Message: "out of memory", Exit: &offer.Exit{Code: -1, Signal: 9},
			Command: "render 'a b'", CPUTime: 1500 * time.Millisecond, PeakMemory: 64 << 20,
			Resources: resource.Must("cpus:0.5;mem:64").Quantities(), Labels: []resource.Label{{Key: "k", Value: "v"}}},
	}
}

// The files in testdata are never written again. A new format gets a directory of its own.
func TestStoreOpensFixture(t *testing.T) {
	withRSS := fixtureRecords()
	withRSS[1].PeakRSS = 48 << 20
	if *writeFixture != "" {
		s := open(t, *writeFixture, roomy)
		for _, r := range withRSS {
			s.Add(&r, r.Executor == "")
		}
		require.NoError(t, s.Close())
	}
	require.Equal(t, fixtureRecords(), all(t, open(t, "testdata/v1", roomy)))
	require.Equal(t, withRSS, all(t, open(t, "testdata/v2", roomy)))
}

func TestStoreLosesOnlyDamagedRecords(t *testing.T) {
	dir := t.TempDir()
	s := open(t, dir, roomy)
	for n := range 3 {
		s.Add(record("s-1", n), true)
	}
	require.NoError(t, s.Close())
	path := filepath.Join(dir, "tasks", "000000000001")
	content, err := os.ReadFile(path)
	require.NoError(t, err)
	size := len(content) / 3
	for at := range content {
		damaged := slices.Clone(content)
		damaged[at] ^= 0x40
		require.NoError(t, os.WriteFile(path, damaged, 0o600))
		want := slices.Delete([]string{"t2", "t1", "t0"}, 2-at/size, 3-at/size)
		require.Equal(t, want, ids(all(t, open(t, dir, roomy))), "offset %d", at)
		require.Equal(t, want, ids(all(t, s)), "offset %d, damaged after it was indexed", at)
	}
	require.NoError(t, os.WriteFile(path, content[:len(content)-1], 0o600))
	s = open(t, dir, roomy)
	s.Add(record("s-1", 3), true)
	s.Add(record("s-0", 4), true)
	require.Equal(t, []string{"t3", "t1", "t0"}, ids(all(t, s)), "after a torn write, and without the tasks of an earlier slave ID")
}

func TestStoreKeepsRecordsUntilTheDiskTakesThem(t *testing.T) {
	dir := t.TempDir()
	s := open(t, dir, roomy)
	obstacle := filepath.Join(dir, "tasks")
	require.NoError(t, os.WriteFile(obstacle, nil, 0o600))
	s.Add(record("s-1", 1), true)
	require.Error(t, s.Flush())
	require.NoError(t, os.Remove(obstacle))
	require.NoError(t, s.Flush())
	require.Equal(t, []string{"t1"}, ids(all(t, open(t, dir, roomy))))
}

// A directory in the file's place stands for a passing failure, such as a lack of descriptors.
func TestStoreKeepsAFileThatItCannotRead(t *testing.T) {
	dir := t.TempDir()
	s := open(t, dir, roomy)
	s.Add(record("s-1", 1), true)
	require.NoError(t, s.Close())
	path, aside := filepath.Join(dir, "tasks", "000000000001"), filepath.Join(dir, "aside")
	require.NoError(t, os.Rename(path, aside))
	require.NoError(t, os.Mkdir(path, 0o700))

	s = open(t, dir, roomy)
	s.Add(record("s-1", 2), true)
	assert.ErrorContains(t, s.Expire(epoch), "000000000001")
	result, err := Ask(t.Context(), &Query{Limit: 5}, []Peer{peer("s-1", s, new(int))}, nil)
	require.NoError(t, err)
	require.Equal(t, []string{"t2"}, ids(result.Records))
	assert.Len(t, result.Missing, 1)

	require.NoError(t, os.Remove(path), "it has not expired")
	require.NoError(t, os.Rename(aside, path))
	require.Equal(t, []string{"t2", "t1"}, ids(all(t, s)))
}

func TestStoreExpires(t *testing.T) {
	dir, limits := t.TempDir(), Limits{Count: 40, Age: time.Hour}
	s := open(t, dir, limits)
	for n := range 400 {
		s.Add(record("s-1", n), n < 100) // the later ones ran in an executor
	}
	require.NoError(t, s.Flush())
	for _, s := range []*Store{s, open(t, dir, limits)} {
		require.NoError(t, s.Expire(epoch.Add(400*time.Second)))
		kept := ids(all(t, s))
		require.Subset(t, kept, []string{"t399", "t360", "t99", "t60"})
		require.LessOrEqual(t, len(kept), 2*(40+40/segmentShare))
	}
	require.NoError(t, s.Expire(epoch.Add(time.Hour+100*time.Second)))
	require.NotContains(t, ids(all(t, s)), "t99")
	require.NoError(t, s.Expire(epoch.Add(2*time.Hour)))
	files, err := filepath.Glob(filepath.Join(dir, "*", "*"))
	require.NoError(t, err)
	require.Empty(t, files)
	s.Add(record("s-1", 9000), false)
	require.Equal(t, []string{"t9000"}, ids(all(t, s)))
}

// Pages must add up to what a plain filter of all records gives, with uneven slaves, equal times
// and clocks that were set back.
func TestAskPagesThroughAllSlaves(t *testing.T) {
	random, sent := rand.New(rand.NewPCG(1, 2)), 0
	var peers []Peer
	var everything []Record
	for i := range 12 {
		id, s := offer.SlaveID(fmt.Sprint("s-", i)), open(t, t.TempDir(), Limits{Count: 400, Age: roomy.Age})
		for n := range []int{0, 150, 10, 30}[i%4] {
			r := record(id, n/3+random.IntN(20))
			r.ID, r.Name, r.Role = offer.TaskID(fmt.Sprintf("shop_api.%d-%d", i, n)), fmt.Sprint("Name", n%7), []string{"a", "a/b", "ab"}[n%3]
			r.Framework = []offer.FrameworkID{"f-1", "f-2"}[n%2]
			r.State = []offer.State{offer.Finished, offer.Failed, offer.Killed, offer.Gone}[random.IntN(4)]
			s.Add(r, n%5 > 0)
			everything = append(everything, *r)
		}
		peers = append(peers, peer(id, s, &sent))
	}
	everything = newest(everything, len(everything))
	from, to := epoch.Add(10*time.Second), epoch.Add(20*time.Second)
	for _, c := range []struct {
		Query
		want func(Record) bool
	}{
		{Query{}, func(Record) bool { return true }},
		{Query{Failed: true}, func(r Record) bool { return r.State == offer.Failed || r.State == offer.Gone }},
		{Query{State: offer.Killed, Framework: "f-2"}, func(r Record) bool { return r.State == offer.Killed && r.Framework == "f-2" }},
		{Query{Since: from, Until: to}, func(r Record) bool { return r.Ended.Unix() >= from.Unix() && r.Ended.Unix() < to.Unix() }},
		{Query{ID: "shop_api.5-1"}, func(r Record) bool { return r.ID == "shop_api.5-1" }},
		{Query{Name: "NAME3", Role: "a"}, func(r Record) bool { return r.Name == "Name3" && r.Role != "ab" }},
		{Query{Name: "shop_api.2-"}, func(r Record) bool { return r.Slave == "s-2" }},
		{Query{Words: []string{"/shop/api", "name4"}}, func(r Record) bool { return r.Name == "Name4" }},
	} {
		want := slices.DeleteFunc(slices.Clone(everything), func(r Record) bool { return !c.want(r) })
		require.NotEmpty(t, want)
		var got []Record
		for q := c.Query; ; {
			q.Limit, sent = 1+random.IntN(60), 0
			result, err := Ask(t.Context(), &q, peers, nil)
			require.NoError(t, err)
			require.Empty(t, result.Missing)
			require.LessOrEqual(t, sent, 6*(q.Limit+len(peers)))
			if got = append(got, result.Records...); result.Next == nil {
				break
			}
			require.Len(t, result.Records, q.Limit)
			q.Before, err = ParseCursor(result.Next.Cursor())
			require.NoError(t, err)
		}
		require.Equal(t, want, got, "%+v", c.Query)
	}
}

func TestAskNamesSlavesThatFail(t *testing.T) {
	s := open(t, t.TempDir(), roomy)
	for n := range 30 {
		s.Add(record("s-1", n), true)
	}
	again := record("s-1", 29) // after a crash
	again.Ended = again.Ended.Add(time.Hour)
	s.Add(again, true)
	answering := func(id offer.SlaveID, answer *message.HistoryAnswer) (p Peer) {
		p.Slave, p.Link = id, NewLink(func(m *message.HistoryQuery) {
			if answer != nil {
				answer.Seq = m.Seq
				p.Link.Deliver(answer)
			}
		})
		return p
	}
	synctest.Test(t, func(t *testing.T) {
		peers := []Peer{peer("s-1", s, new(int)), answering("s-2", nil), answering("s-3", &message.HistoryAnswer{Error: "is busy"}),
			answering("s-4", &message.HistoryAnswer{More: true, Records: appendRecord(nil, record("s-1", 99))})}
		lost, same := record("s-2", 50), record("s-1", 28)
		same.Command = ""
		result, err := Ask(t.Context(), &Query{Limit: 20}, peers, []Record{*lost, *same})
		require.NoError(t, err)
		require.Equal(t, []string{"t29", "t50", "t28", "t27"}, ids(result.Records[:4]))
		require.Equal(t, "true", result.Records[2].Command, "the slave's record wins over the leader's")
		require.Equal(t, offer.TaskID("t12"), result.Next.ID, "the silent slave has left time for a second round")
		require.Equal(t, []Missing{{"s-2", "", "did not answer in time"}, {"s-3", "", "is busy"}, {"s-4", "", "sent an answer that is not understood"}},
			result.Missing)
		require.Empty(t, peers[1].Link.waiting)
	})
}

func TestAskShowsOnlyWhatTheCallerMaySee(t *testing.T) {
	s := open(t, t.TempDir(), roomy)
	for n := range 100 {
		r := record("s-1", n)
		r.Owner = map[bool]string{true: "ann", false: "bob"}[n < 2]
		s.Add(r, true)
	}
	ann, sent := access.Principal{Name: "ann"}, 0
	peers := []Peer{peer("s-1", s, &sent)}
	checker := &access.Checker{Authorizer: access.AuthorizerFunc(func(_ context.Context, p access.Principal, a access.Action, o access.Object) error {
		if o.Owner != p.Name || a == access.ReadTask && o.Task == "t0" {
			return errors.New("no")
		}
		return nil
	})}
	result, err := Ask(checker.Context(t.Context(), ann, "", ""), &Query{Limit: 5}, peers, nil)
	require.NoError(t, err)
	require.Equal(t, []string{"t1", "t0"}, ids(result.Records))
	require.Equal(t, []string{"true", ""}, []string{result.Records[0].Command, result.Records[1].Command})
	require.Nil(t, result.Next)

	policy := access.Initial()
	policy.Rules = append(policy.Rules, access.Rule{Principals: []string{"ann"}, Grant: "tenant", Roles: []string{"a"}})
	sent = 0
	result, err = Ask(t.Context(), &Query{Limit: 5, Viewer: &Viewer{ann, policy}}, peers, nil)
	require.NoError(t, err)
	require.Equal(t, []string{"t1", "t0"}, ids(result.Records))
	require.Equal(t, 2, sent, "with the policy, the slave sends no other tenant's")
}

func TestCommandLine(t *testing.T) {
	for want, c := range map[string]*offer.Command{
		"":                        nil,
		"echo $A | wc":            {Shell: true, Value: "echo $A | wc"},
		`/bin/ls -l 'it'\''s' ''`: {Value: "/bin/ls", Arguments: []string{"ls", "-l", "it's", ""}},
		"serve --port=80":         {Arguments: []string{"serve", "--port=80"}},
		"date":                    {Value: "date"},
	} {
		assert.Equal(t, want, CommandLine(c))
	}
}

func TestParseTime(t *testing.T) {
	now := time.Date(2026, 3, 10, 12, 0, 0, 0, time.FixedZone("", 3600))
	for text, age := range map[string]time.Duration{"90m": 90 * time.Minute, "24H": 24 * time.Hour, "7d": 168 * time.Hour, "2026-03-10": 12 * time.Hour,
		"2026-03-10 08:30": 210 * time.Minute, "2026-03-10t10:00:00.5z": time.Hour - time.Second/2} {
		got, err := ParseTime(text, now)
		require.NoError(t, err, text)
		assert.Equal(t, age, now.Sub(got), text)
	}
	for _, text := range []string{"yesterday", "24", "-1h", "-1d", "1.5d", "d", "65535d", "9999-01-01", "2026-02-30"} {
		_, err := ParseTime(text, now)
		assert.ErrorContains(t, err, "must be an age such as", text)
	}
}

func FuzzParse(f *testing.F) {
	for _, seed := range []string{"", "7d", "2026-03-10 08:30", "12/s-1/f-1/t"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		if at, err := ParseTime(text, epoch); err == nil {
			require.True(t, timeOf(nanos(at)).Equal(at))
		}
		if k, err := ParseCursor(text); err == nil && k != nil {
			again, err := ParseCursor(k.Cursor())
			require.NoError(t, err)
			require.Equal(t, k, again)
		}
	})
}

func FuzzFormat(f *testing.F) {
	f.Add(appendRecord(nil, &fixtureRecords()[1]))
	f.Add([]byte(strings.Repeat("é", 40_000)))
	f.Fuzz(func(t *testing.T, b []byte) {
		decodeAll(b)
		d := newDecoder(b)
		d.head(new(Record))
		d.rest(new(Record))

		text := string(b)
		frame := appendRecord(nil, &Record{Name: text, Message: text, Command: text, Labels: []resource.Label{{Key: text}}})
		got := decodeAll(frame)
		require.Len(t, got, 1)
		require.True(t, utf8.ValidString(got[0].Command) && len(got[0].Command) <= maxCommand)
		require.NotContains(t, got[0].Name, frameMagic)
	})
}
