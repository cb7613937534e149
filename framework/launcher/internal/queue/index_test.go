package queue

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/launcher/job"
	"github.com/meros-project/meros/offer/resource"
)

// randomIndex returns a queue whose index has n jobs in random states, of which a third were removed.
func randomIndex(n, names int, random *rand.Rand) (*Queue, []*record) {
	q, templates := New(Config{}), make([]*template, names)
	for i := range templates {
		templates[i] = &template{name: fmt.Sprint("n", i)}
	}
	var all []*record
	for i := range n {
		j := &record{id: fmt.Sprint(i), seq: uint64(i + 1), submitted: int64(time.Second) * int64(i+1), template: templates[i%names]}
		if i%3 > 0 {
			j.options = &options{labels: []resource.Label{{Key: "l", Value: fmt.Sprint(i % 5)}}, parent: []string{"", "p"}[i%2]}
		}
		q.index.add(j)
		q.setState(j, state(i/200%3)+state(random.IntN(2)))
		all = append(all, j)
	}
	return q, slices.DeleteFunc(all, func(j *record) bool {
		gone := random.IntN(3) == 0 || j.seq/300 == 2
		if gone {
			q.index.remove(j)
		}
		return gone
	})
}

// Pages and counts agree with a scan of every job.
func TestIndex_AgreesWithAScan(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	q, all := randomIndex(1500, 3, random)
	for range 200 {
		var f job.Filter
		for _, set := range []func(){
			func() { f.States = job.States()[random.IntN(4):4] },
			func() { f.Names = []string{"n0", "n2", "none"}[random.IntN(3):] },
			func() { f.Labels = map[string]string{"l": fmt.Sprint(random.IntN(6))} },
			func() { f.Parent = "p" },
			func() { f.TopLevel = true },
			func() { f.Since = time.Unix(random.Int64N(1000), 0) },
			func() { f.Until = time.Unix(500+random.Int64N(1000), 0) },
		} {
			if random.IntN(3) == 0 {
				set()
			}
		}
		s := newSelector(&f)
		want := slices.DeleteFunc(slices.Clone(all), func(j *record) bool { return !s.matches(j) })
		query := job.Query{Limit: 1 + random.IntN(300), OldestFirst: random.IntN(2) == 0}
		if !query.OldestFirst {
			slices.Reverse(want)
		}
		var got, page []*record
		for more := true; more; more = query.Cursor != "" {
			page, query.Cursor = q.index.find(s, &query)
			got = append(got, page...)
		}
		require.True(t, slices.Equal(want, got), "%+v", f)
		counted := 0
		for _, c := range q.count(&f, "").Counts {
			for _, n := range c.States {
				counted += n
			}
		}
		require.Equal(t, len(want), counted, "%+v", f)
	}
}

func TestIndex_CountsManyNamesInPages(t *testing.T) {
	q, all := randomIndex(2*maxCounts, 2*maxCounts, rand.New(rand.NewPCG(1, 2)))
	for _, f := range []job.Filter{{}, {Since: time.Unix(1, 0)}} {
		first := q.count(&f, "")
		second := q.count(&f, first.Next)
		require.Len(t, first.Counts, maxCounts)
		require.Len(t, second.Counts, len(all)-maxCounts)
		require.Empty(t, second.Next)
	}
}

// The worst filter has two conditions that each select many jobs, and together none.
func BenchmarkFind_WorstCase(b *testing.B) {
	q, all := randomIndex(1_500_000, 2, rand.New(rand.NewPCG(1, 2)))
	s := newSelector(&job.Filter{Names: []string{"n0"}, Parent: "p"})
	for b.Loop() {
		q.index.find(s, &job.Query{})
	}
	b.ReportMetric(float64(len(all)), "jobs")
}

func BenchmarkLoad(b *testing.B) {
	w := newWorld(b)
	w.total = 0
	w.lead()
	for i := range 200 {
		specs := make([]Spec, MaxRequestTasks)
		for k := range specs {
			specs[k].Task = new(function(fmt.Sprint("call-", k, "-", i), "f", `{"n":1}`))
		}
		w.request(Action{}, specs, func(Answer, error) {})
		w.settle()
	}
	entries := w.entries()
	for b.Loop() {
		_, err := New(w.cfg).LoadOutline(w.now, Whole(entries), 1, nil)
		require.NoError(b, err)
	}
}
