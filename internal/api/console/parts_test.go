package console

import (
	"fmt"
	"html/template"
	"math/rand/v2"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/core/mastercore"
	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/offer"
)

func TestTopHitsAgreeWithSorting(t *testing.T) {
	t.Parallel()
	random := rand.New(rand.NewPCG(1, 2))
	for _, wanted := range []int{1, 50, 400, 5000} {
		top, all := topHits{wanted: wanted}, []hit{}
		for ref := range uint32(3000) {
			h := hit{ref: ref, at: random.Int64N(500)}
			top.add(h)
			all = append(all, h)
		}
		slices.SortFunc(all, compareHits)
		require.Equal(t, all[:min(wanted, len(all))], top.sorted())
		require.Equal(t, len(all), top.total)
	}
}

func TestChunkOf(t *testing.T) {
	t.Parallel()
	require.Equal(t, chunk{Text: "red\nnext␇\n", Start: "0", End: "20"}, chunkOf([]byte("\x1b[31mred\x1b[0m\r\nnext\a\n"), 0, 20, true))
	require.Equal(t, chunk{Text: "whole\n", Start: "13", End: "19"}, chunkOf([]byte("lf\nwhole\n"), 10, 19, true), "half a line")
	require.Equal(t, chunk{Text: "a", Start: "0", End: "1"}, chunkOf([]byte("a\xe2\x82"), 0, 3, false), "half a character")
	require.Equal(t, "caf\ufffd au lait\n", chunkOf([]byte("caf\xe9 au lait\n"), 0, 13, false).Text, "Latin-1")
	require.Contains(t, chunkOf(make([]byte, 100), 0, 2048, false).Note, "read its 2 KiB")
}

func TestOutputPart_KeepsHalfACharacterForTheNextChunk(t *testing.T) {
	t.Parallel()
	c := outputPart{data: []byte("a\xe2\x82"), next: "f:3", gap: true}.chunk(false)
	require.Equal(t, "a", c.Text)
	require.NotEmpty(t, c.Note)
	end, ok := parseStreamCursor(c.End)
	require.True(t, ok)
	require.Equal(t, streamCursor{at: "f:3", partial: "\xe2\x82", gapNoted: true}, end)
}

func FuzzChunkOf(f *testing.F) {
	f.Add([]byte("\x1b[1mx\r\n\xe2\x80\xae\xe2"), true)
	f.Fuzz(func(t *testing.T, data []byte, cut bool) {
		total := 7 + int64(len(data))
		c := chunkOf(data, 7, total, cut)
		require.True(t, utf8.ValidString(c.Text))
		require.False(t, strings.ContainsAny(c.Text, "\x00\x1b\r\u202e"))
		start, _ := c.Start.offset()
		end, _ := c.End.offset()
		require.True(t, 7 <= start && start <= end && end <= total)
		require.Less(t, total-end, int64(utf8.UTFMax), "a log would never get past this")
	})
}

func FuzzLabelSearch(f *testing.F) {
	f.Add("a=b", "c=d")
	f.Add("=", `"'\ `)
	f.Fuzz(func(t *testing.T, key, value string) {
		if key == "" || !utf8.ValidString(key) || !utf8.ValidString(value) {
			t.Skip()
		}
		words, closed := splitSearch(labelSearch(key, value))
		require.True(t, closed)
		require.Len(t, words, 1)
		gotKey, gotValue, ok := words[0].label()
		require.Equal(t, []any{key, value, true}, []any{gotKey, gotValue, ok})
	})
}

func TestClipIsolated(t *testing.T) {
	t.Parallel()
	var out strings.Builder
	page := template.Must(template.New("").Funcs(templateFuncs()).Parse(`<a title="{{clip 9 .}}">{{clip 9 .}}</a>`))
	require.NoError(t, page.Execute(&out, `א"<b>`))
	require.Equal(t, `<a title="א&#34;&lt;b&gt;"><bdi>א&#34;&lt;b&gt;</bdi></a>`, out.String())
}

func TestShellQuote(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{"web/a": "web/a", "": "''", "*": "'*'", "a;b": "'a;b'", "a'$(b)": `'a'\''$(b)'`} {
		require.Equal(t, want, shellQuote(text))
	}
}

func TestGraphOf(t *testing.T) {
	t.Parallel()
	jobs := []chronosJob{{Name: "last", Parents: []string{"first", "middle", "hidden"}}, {Name: "middle", Parents: []string{"first"}}, {Name: "first"}, {Name: "alone"}}
	g := graphOf("f-1", jobs, jobs, "")
	columns := map[string]int{}
	for _, n := range g.Nodes {
		columns[n.Name] = n.column
	}
	require.Equal(t, map[string]int{"first": 0, "middle": 1, "last": 2}, columns)
	require.Len(t, g.Edges, 3)
	require.Nil(t, graphOf("f-1", jobs, jobs[3:], ""))

	var ring []chronosJob
	for i := range 1000 {
		ring = append(ring, chronosJob{Name: fmt.Sprint(i), Parents: []string{fmt.Sprint((i + 1) % 1000)}})
	}
	g = graphOf("f-1", ring, ring, "")
	require.True(t, g.Cut)
	require.Len(t, g.Nodes, maxNodes)
}

func TestPacerSharesOneBudget(t *testing.T) {
	t.Parallel()
	var p pacer
	now := time.Now()
	require.Equal(t, minRefresh, p.charge(now, 10*time.Millisecond))
	require.Equal(t, 2*time.Second, p.charge(now, 30*time.Millisecond))
	require.Equal(t, maxRefresh, p.charge(now, time.Hour))
	require.Equal(t, minRefresh, p.charge(now.Add(maxRefresh), time.Millisecond))
}

func TestStatusLog(t *testing.T) {
	t.Parallel()
	s, now := &Server{}, time.Now()
	update := func(conn mastercore.ConnID, state offer.State, text string) {
		s.Sent(mastercore.Send{Conn: conn, Message: &message.Update{Status: &offer.Status{TaskID: "t", State: state, Message: text, Time: now}}})
	}
	launch := mastercore.Send{Conn: 9, Message: &message.Launch{Framework: offer.Framework{ID: "f-1"}, Tasks: []offer.Task{{ID: "t"}}}}
	s.Sent(mastercore.Send{Conn: 1, Message: &message.Subscribed{ID: "f-1"}})
	s.Sent(mastercore.Send{Conn: 2, Message: &message.Subscribed{ID: "f-2"}})
	s.Sent(launch)
	update(1, offer.Failed, "an earlier launch")
	s.Sent(launch)
	update(1, offer.Running, "")
	update(1, offer.Running, "")
	update(2, offer.Killed, "another framework's task")
	update(1, offer.Finished, "")
	states := func() (list []offer.State) {
		for _, e := range s.statuses.of(&mastercore.Task{ID: "t", Framework: "f-1", Status: offer.Status{State: offer.Finished, Time: now}}, now) {
			list = append(list, e.state)
		}
		return list
	}
	require.Equal(t, []offer.State{offer.Finished, offer.Running, offer.Staging}, states())
	for range statusChunk * statusChunks {
		update(2, offer.Running, "")
	}
	require.Len(t, s.statuses.chunks, statusChunks)
	require.Equal(t, []offer.State{offer.Finished}, states())
}

// No address here is dialled: only the decision is tested.
func TestAPIOfRefusesOddAddresses(t *testing.T) {
	t.Parallel()
	q := &request{s: &Server{}, Request: httptest.NewRequest("GET", "/", nil)}
	for url, usable := range map[string]bool{"http://127.0.0.1:1/service/marathon/": true, "https://127.0.0.1:1": false, "file:///etc": false,
		"http://127.0.0.1:1/operate?x=": false, "http://127.0.0.1:1/#": false, "http://u:p@127.0.0.1:1": false, "http://": false} {
		r := q.apiOf(&mastercore.Framework{Framework: offer.Framework{WebURL: url}, Connected: true})
		require.Equal(t, usable, r.err == nil, url)
	}
}

func TestHistoryKeepsAnHour(t *testing.T) {
	t.Parallel()
	var h sampleHistory
	start := time.Now()
	for i := range 1000 {
		h.add(sample{at: start.Add(time.Duration(i) * sampleEvery)})
	}
	kept := h.all()
	require.Equal(t, historySpan, kept[len(kept)-1].at.Sub(kept[0].at))
	c := chartOf("", "", []point{{start, 1, 4}, {start.Add(30 * time.Minute), 8, 8}}, time.Minute, time.Hour)
	require.Equal(t, "500,88 1000,0 ", c.Line)
	require.Equal(t, "1 h", c.Span)
}
