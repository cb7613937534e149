package queue

import (
	"flag"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/launcher/job"
)

var writeListFixture = flag.String("write-list-fixture", "", "write the records of TestList_OpensFixture to this new file")

// schedules returns the Config.Schedules of the verb deploy.
func (p *player) schedules(names string) []job.Periodic {
	switch names {
	case "":
		return nil
	case "none":
		return []job.Periodic{}
	}
	var list []job.Periodic
	for name := range strings.SplitSeq(names, ",") {
		list = append(list, job.Periodic{Name: name, Every: p.duration("every"), Overlap: job.Overlap(p.args["overlap"]), Task: p.task("")})
	}
	return list
}

func TestList_LeftoversAreReported(t *testing.T) {
	p := newPlayer(t)
	p.run("start\nset_periodic own every=2h\ndeploy a,b,c every=1h\npass for=10s")
	require.Empty(t, p.leftovers.Names)

	p.run("deploy\npass for=10s")
	require.Equal(t, []string{"a", "b", "c"}, p.leftovers.Names)
	p.run("delete_periodic a")
	require.Equal(t, []string{"b", "c"}, p.leftovers.Names)
	p.run("set_periodic b every=1h")
	require.Equal(t, []string{"c"}, p.leftovers.Names, "a build that sets it at start-up owns it again")
}

func TestList_KeepsItsMarkThroughRuns(t *testing.T) {
	p := newPlayer(t)
	p.run("start\ndeploy a every=1m retries=none\npass for=1m\nfail a-20260101T000100Z\npass for=1m\nfinish a-20260101T000200Z\ndeploy none")
	require.Empty(t, p.q.schedules.list())
}

func TestList_OutlastsAFullStore(t *testing.T) {
	p := newPlayer(t)
	p.run("start\ndeploy a every=1h input=1\nstore full\ndeploy b every=1h\npass for=10s\nstore fast\npass for=10s\ndeploy")
	list := p.q.schedules.list()
	require.Len(t, list, 1)
	require.Equal(t, "b", list[0].Name)
}

func TestList_OpensFixture(t *testing.T) {
	if *writeListFixture != "" {
		p := newPlayer(t)
		p.run("start\ndeploy gone every=1h input=1\npause_periodic gone\ndeploy kept every=1h")
		p.saveStore(*writeListFixture)
	}
	p := openFixture(t, "listed.json")
	p.run("start\npass for=10s")
	require.Equal(t, []string{"kept"}, p.leftovers.Names)

	p.run("deploy gone every=1h input=1")
	list := p.q.schedules.list()
	require.Len(t, list, 1)
	require.Equal(t, job.PeriodicStatus{Paused: true, Listed: true}, list[0].Status)
}
