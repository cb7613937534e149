package wording

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/meros-project/meros/offer"
)

func TestCauseFirst_MovesOnlyALeadingPlace(t *testing.T) {
	const queued = "is number 12 in the queue and waits because the cluster is on hold"
	assert.Equal(t, "the cluster is on hold", WithoutPlace(queued))
	assert.Equal(t, "the cluster is on hold; it is number 12 in the queue", CauseFirst(queued))
	assert.Equal(t, "waits because the cluster is on hold; it is number 12 in the queue", Predicate(queued))

	for _, reason := range []string{"", `waits because "a" is paused`, "is number 1", "needs 4 cpus; " + queued} {
		assert.Equal(t, reason, WithoutPlace(reason))
		assert.Equal(t, reason, CauseFirst(reason))
	}
}

func TestProblem_CallsTheRootGroupMarathon(t *testing.T) {
	for subject, want := range map[string]string{"/": "prod: Marathon was restored", "/web": "prod: service /web was restored"} {
		p := offer.Problem{Kind: "service", Subject: subject, Message: "was restored"}
		assert.Equal(t, want, Problem(p, "prod: "+p.String()))
	}
}

func TestProblem_SaysThatAppsAreNotChecked(t *testing.T) {
	p := offer.Problem{Code: "health-checks-cut-off", Kind: "service", Subject: "/", Message: "is not health-checked on h1"}
	assert.Equal(t, "apps are not health-checked on h1", Problem(p, p.String()))
}

func TestCauseFirst_KeepsTheTasksOwnText(t *testing.T) {
	const own = "the model is infeasible: it needs 1 ports\nis number 2 in the queue and late"
	for _, lead := range []string{
		"TASK_FAILED: ",
		"backs off until 10:00:00.000, because ",
		"is parked until another build can continue it: ",
		`its member "a.1" has already run, and is parked because its result cannot be stored: `,
	} {
		for _, reword := range []func(string) string{CauseFirst, Predicate, WithoutPlace} {
			assert.Equal(t, lead+own, reword(lead+own))
		}
	}
}

func TestProblem_CallsADemandQueuedWork(t *testing.T) {
	p := offer.Problem{Kind: "demand", Subject: "on-demand#2", Message: "can never start"}
	assert.Equal(t, "work queued as on-demand#2 can never start", Problem(p, p.String()))
}
