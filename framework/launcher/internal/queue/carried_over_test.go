package queue

import (
	"flag"
	"testing"

	"github.com/stretchr/testify/require"
)

var writeCarriedFixture = flag.String("write-carried-fixture", "", "write the records of TestOrigin_OpensCarriedOverFixture to this new file")

func TestOrigin_CarriedOverLastsAndIsInherited(t *testing.T) {
	for from, want := range map[string]bool{"release14": true, "program": false} {
		p := newPlayer(t)
		p.run("start\nsubmit a from=" + from + "\nsuspend a workflow=1\nsuspend a.2 next=2\npass for=2s\nsuspend a.3 next=3 round=1\ntakeover\npass for=2s")
		require.Equal(t, 2, p.given("a.4").Round)
		require.Equal(t, want, p.given("a.4").CarriedOver, from)
		p.run("suspend a.4 children=pay round=2")
		require.Equal(t, want, p.given(p.runningIDs()[0]).CarriedOver, from)
	}
}

func TestOrigin_OpensCarriedOverFixture(t *testing.T) {
	if *writeCarriedFixture != "" {
		p := newPlayer(t)
		p.run("start\nsubmit old\nsuspend old workflow=1\nsuspend old.2 next=2")
		p.saveStore(*writeCarriedFixture)
	}
	p := openFixture(t, "carried_over.json")
	p.run("start")
	require.Equal(t, Origin{ChecksFields: true, CarriedOver: true}, p.q.jobs["old"].origin)
}
