package queue

import (
	"maps"

	"github.com/meros-project/meros/framework/launcher/job"
	"github.com/meros-project/meros/internal/base/envelope"
)

// version returns the one that a function call has stored, or 0.
func (j *record) version() int {
	switch f := j.flow(); {
	case f == nil:
	case len(f.Answers) > 0:
		return envelope.VersionOf(f.Answers[0].ID)
	case f.Wait != nil:
		return envelope.VersionOf(f.Wait.ID)
	}
	return 0
}

// countVersion counts an open call in Queue.versions once it has a history.
func (q *Queue) countVersion(j *record) {
	q.uncountVersion(j)
	if q.index.historySize(j) == 0 {
		return
	}
	if q.versions[j.name()] == nil {
		q.versions[j.name()] = map[int]int{}
	}
	j.run.counted, j.run.countedAs = true, int32(j.version())
	q.versions[j.name()][j.version()]++
}

func (q *Queue) uncountVersion(j *record) {
	if j.run == nil || !j.run.counted {
		return
	}
	j.run.counted = false
	counts, version := q.versions[j.name()], int(j.run.countedAs)
	counts[version]--
	if counts[version] == 0 {
		delete(counts, version)
	}
	if len(counts) == 0 {
		delete(q.versions, j.name())
	}
}

// countCalls adds the parked calls and the versions to the count of the jobs that s selects.
func (q *Queue) countCalls(c job.Count, s *selector) job.Count {
	parked, versions := q.stalls.parkedCalls(c.Name), q.versions[c.Name]
	if parked == 0 && versions == nil {
		return c
	}
	selected := 0
	for open := range succeeded {
		selected += c.States[open.public()]
	}
	if named, _ := q.index.names.Get(c.Name); selected == named.count(openStates) {
		c.Parked, c.Versions = parked, maps.Clone(versions)
		return c
	}
	own := *s
	own.names, own.prefix = []string{c.Name}, ""
	own.states &= openStates
	for _, t := range q.index.sources(&own) {
		for j := range t.matching(&own) {
			j.addTo(&c)
		}
	}
	return c
}

func (j *record) addTo(c *job.Count) {
	if j.isParked() {
		c.Parked++
	}
	if j.run == nil || !j.run.counted {
		return
	}
	if c.Versions == nil {
		c.Versions = map[int]int{}
	}
	c.Versions[j.version()]++
}
