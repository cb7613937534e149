package queue

import (
	"flag"
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/offer"
)

var writeFieldsFixture = flag.String("write-fields-fixture", "", "write the records of TestOrigin_OpensFixture to this new file")

func (p *player) originOf(id offer.TaskID) Origin {
	a := p.given(id)
	return Origin{ChecksFields: a.ChecksFields, RawInput: a.RawInput}
}

func (p *player) stalledField() StalledField {
	parked := p.q.stalls.list(&p.q.schedules).Parked
	if len(parked) == 0 {
		return StalledField{}
	}
	return parked[0].Field
}

func TestOrigin_IsStoredAndInherited(t *testing.T) {
	for from, want := range map[string]Origin{"program": FromProgram, "http": FromHTTP, "release14": {}} {
		p := newPlayer(t)
		p.run(strings.ReplaceAll("start\npause f\nsubmit a FROM\nsubmit many last=1 FROM\nset_periodic tick every=1m FROM\n"+
			"takeover\npass for=1m\nunpause f", "FROM", "from="+from))
		require.Len(t, p.running, 4)
		for _, id := range p.runningIDs() {
			require.Equal(t, want, p.originOf(id), "%s from %s", id, from)
		}

		ofSteps := Origin{ChecksFields: want.ChecksFields}
		p.run("suspend a cleanup=undo\nsuspend a.2 children=pay")
		require.Equal(t, ofSteps, p.originOf("a:pay"), from)
		p.run("finish a:pay")
		require.Equal(t, want, p.originOf("a.3"), from)
		p.run("fail a.3 permanent=1")
		require.Equal(t, ofSteps, p.originOf("a:undo~cleanup"), from)
	}
}

func TestOrigin_OpensFixture(t *testing.T) {
	if *writeFieldsFixture != "" {
		p := newPlayer(t)
		p.run("start\nsubmit raw name=g from=http start=1m\nskip_field name=g field=Lang\nset_periodic tick every=1m from=http\n" +
			"submit a from=program\ndecline a program=new\npass for=3s\ndecline a.2 program=new")
		p.saveStore(*writeFieldsFixture)
	}
	p := openFixture(t, "fields.json")
	p.run("start")
	require.Equal(t, StalledField{Name: "Cents", Calls: 1, Owner: "f"}, p.stalledField())

	p.run("pass for=1m")
	require.Len(t, p.running, 3)
	require.Equal(t, FromProgram, p.originOf("a.3"))
	require.Equal(t, FromHTTP, p.originOf("raw"))
	require.Equal(t, []string{"Lang"}, p.given("raw").Waived.Fields)
	require.Equal(t, FromHTTP, p.originOf(p.runningIDs()[2]))
}

func TestStalledField_NamesTheScheduleOfAParkedCall(t *testing.T) {
	p := newPlayer(t)
	p.run("start\nset_periodic daily every=24h from=program\nset_periodic tick every=1m from=program\npass for=1m")
	p.run("decline " + string(p.runningIDs()[0]) + " program=new\npass for=3s")
	p.run("decline " + string(p.runningIDs()[0]) + " program=new")
	require.Equal(t, "tick", p.stalledField().Schedule)
}

func TestOrigin_ANewRoundChecksFields(t *testing.T) {
	p := newPlayer(t)
	p.run("start\nsubmit a input=1 times=1000\nsuspend a workflow=1")
	require.False(t, p.given("a.2").ChecksFields)
	p.run("suspend a.2 next=2\ntakeover\npass for=2s")
	require.True(t, p.given("a.3").ChecksFields)
}

func TestDecline_MovesOnAndThenParks(t *testing.T) {
	p := newPlayer(t)
	p.run("start\nsubmit a from=program retries=none\ndecline a program=old")
	require.Zero(t, p.stalledField(), "another slave may have the field")
	p.run("pass for=3s\ndecline a.2 program=old\ntakeover")
	require.Equal(t, StalledField{Name: "Cents", Calls: 1, Owner: "f"}, p.stalledField())

	p.run("submit b from=program retries=none\ndecline b program=old")
	require.Equal(t, 2, p.stalledField().Calls, "the first call has tried the slaves")
	p.run("submit c from=program retries=none\ndecline c program=old field=Lang")
	require.Equal(t, "a: backing_off parked\nb: backing_off parked\nc: running\n", p.run("reasons"))

	p.answerAll(10, "finish")
	require.Equal(t, "a: succeeded\nb: succeeded\nc: succeeded\n", p.run("reasons"))
}

func TestSkipField_WaivesOneFieldOfOpenCalls(t *testing.T) {
	p := newPlayer(t)
	p.run("start\nsubmit a,b from=program\nsubmit later from=program start=1h\nsubmit other name=g from=program")
	p.run("decline a\ndecline other\npass for=3s\ndecline a.2\ndecline other.2")
	require.Contains(t, p.run("skip_field name=f field=cents"), "parked for another (allowed: Cents)")
	require.Contains(t, p.run("skip_field name=f,g field=Cents"), "allowed: the name of one function")
	require.Contains(t, p.run("skip_field name=f"), "allowed: 1 to 128 bytes")

	require.Contains(t, p.run("skip_field name=f field=Cents"), "skip_field: 3")
	require.Contains(t, p.run("skip_field name=f field=Cents"), "skip_field: 0")
	require.Equal(t, []string{"Cents"}, p.given("a.3").Waived.Fields)
	require.Empty(t, p.given("a.3").Unable)
	require.Equal(t, StalledField{Name: "Cents", Calls: 1, Owner: "g"}, p.stalledField())

	p.run("cancel other\ndecline b\npass for=3s") // its attempt began before the skip
	require.Equal(t, []string{"Cents"}, p.given("b.2").Waived.Fields)
	require.Zero(t, p.stalledField())

	p.run("submit new from=program")
	require.Empty(t, p.given("new").Waived.Fields)
	p.run("decline a.3 field=Lang\npass for=3s\ndecline a.4 field=Lang")
	require.Equal(t, "Lang", p.stalledField().Name)

	p.run("cancel a\ntakeover\npass for=1h")
	require.Equal(t, []string{"Cents"}, p.given("later").Waived.Fields)
}

func TestSkipField_OvertakesAProbe(t *testing.T) {
	p := newPlayer(t)
	p.run("start\nsubmit a from=program\ndecline a program=new\npass for=3s\ndecline a.2 program=new\npass for=4s")
	p.run("skip_field name=f field=Cents\npark a.3 fault=known program=new\npass for=3s")
	require.Empty(t, p.given("a.4").Unable)
}

func TestSkipField_ReachesStepsAndCleanups(t *testing.T) {
	p := newPlayer(t)
	p.run("start\nsubmit a name=order from=program\nsuspend a workflow=1\nsuspend a.2 cleanup=undo\nsuspend a.3 children=pay name=charge")
	p.run("decline a:pay\npass for=3s\ndecline a:pay.2")
	require.Equal(t, StalledField{Name: "Cents", Calls: 1, Owner: "order"}, p.stalledField())

	p.run("skip_field name=order field=Cents")
	require.Equal(t, []string{"Cents"}, p.given("a:pay.3").Waived.Fields)
	p.run("finish a:pay.3\nfail a.4 permanent=1")
	require.Equal(t, []string{"Cents"}, p.given("a:undo~cleanup").Waived.Fields)
}

func TestSkipField_HasALimit(t *testing.T) {
	p := newPlayer(t)
	p.run("start\nsubmit a from=program start=1h")
	for i := range maxSkippedFields {
		require.Contains(t, p.run(fmt.Sprint("skip_field name=f field=F", i)), "skip_field: 1")
	}
	require.Contains(t, p.run("skip_field name=f field=More"), "allowed: at most 64")
}
