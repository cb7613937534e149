package wording

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/meros-project/meros/offer"
)

func TestCauseFirst_MovesOnlyALeadingPlace(t *testing.T) {
	const queued = "is number 12 in the queue and waits because no suitable slave has cpus:1 available"
	assert.Equal(t, "no suitable slave has cpus:1 available", WithoutPlace(queued))
	assert.Equal(t, "no suitable slave has cpus:1 available; it is number 12 in the queue", CauseFirst(queued))
	assert.Equal(t, "waits because no suitable slave has cpus:1 available; it is number 12 in the queue", Predicate(queued))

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

func TestCauseFirst_SaysCannotStart(t *testing.T) {
	assert.Equal(t, "cannot start: it is too large", CauseFirst("is infeasible: it is too large"))
	assert.Equal(t, "needs 4 cpus; cannot start: it is too large", CauseFirst("needs 4 cpus; is infeasible: it is too large"))
}
