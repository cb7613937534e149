package console

import (
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/access"
)

// maxProblems is how many of the frameworks' problems the overview lists.
const maxProblems = 10

// addProblems lists what frameworks report: services that are down, stuck deployments and the like.
func (o *overview) addProblems(q *request) {
	n := 0
	for f := range q.snap.view.Frameworks() {
		whole := len(f.Problems) > 0 && q.seesFramework(&f.Framework)
		for _, p := range f.Problems {
			if !whole && !access.SeesProblem(q.Context(), &f.Framework, p) {
				continue
			}
			if n++; n <= maxProblems {
				o.Troubles = append(o.Troubles, troubleOf(f.ID, p))
			}
		}
	}
	o.report(n-maxProblems, warn, "more problem", "is listed by meros status --json", "are listed by meros status --json", "")
}

func troubleOf(framework offer.FrameworkID, p offer.Problem) trouble {
	t := trouble{bad, capital(clip(400, p)), link("tasks", "framework", framework)}
	switch p.Kind {
	case "service", "deployment":
		t.Link = link("services", "framework", framework, "q", p.Subject) // which lists pods too
	case "job":
		t.Link = link("job", "framework", framework, "name", p.Subject)
	default:
		t.Tone = warn
	}
	return t
}
