package queue

import (
	"flag"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/base/envelope"
	"github.com/meros-project/meros/offer"
)

var writeUniqueIDsFixture = flag.String("write-unique-ids-fixture", "", "write the records of TestUniqueIDs_OpensFixture to this new file")

func (p *player) suspendWithMark(attempt offer.TaskID, mark bool) {
	p.report(attempt, offer.Killed, envelope.Report{Kind: envelope.Suspended, More: true, UniqueIDs: mark}.Encode())
	p.settle()
}

func TestUniqueIDs_FollowsTheFunctionsReports(t *testing.T) {
	p := runningWorkflow(t)
	require.False(t, p.given("a").UniqueIDs)
	p.suspendWithMark("a", true)
	require.True(t, p.given("a.2").UniqueIDs)
	require.True(t, p.q.savedCall(p.q.jobs["a"]).UniqueIDs)

	p.suspendWithMark("a.2", false) // a program of an earlier release
	require.False(t, p.given("a.3").UniqueIDs)
}

func TestUniqueIDs_IsStoredWithALocalStep(t *testing.T) {
	p := runningWorkflow(t)
	step := localSuccess("x", "1")
	step.UniqueIDs = true
	p.reportLocal("a", step)
	p.run("takeover")
	require.True(t, p.q.savedCall(p.q.jobs["a"]).UniqueIDs)
}

func TestUniqueIDs_OpensFixture(t *testing.T) {
	if *writeUniqueIDsFixture != "" {
		p := runningWorkflow(t)
		p.suspendWithMark("a", true)
		p.saveStore(*writeUniqueIDsFixture)
	}
	for fixture, marked := range map[string]bool{"unique-ids.json": true, "workflow.json": false} {
		p := openFixture(t, fixture)
		p.run("start")
		require.Equal(t, marked, p.q.savedCall(p.q.jobs["a"]).UniqueIDs, fixture)
		if marked {
			p.submitWorkflow(warmFunction("a", "flow")) // the mark is no part of the content
		}
	}
}
