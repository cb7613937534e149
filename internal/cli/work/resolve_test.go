package work

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/chronos"
	"github.com/meros-project/meros/framework/launcher/job"
	"github.com/meros-project/meros/internal/api/marathonapi"
	"github.com/meros-project/meros/master/client"
	"github.com/meros-project/meros/offer"
)

func TestChoose(t *testing.T) {
	t.Parallel()
	const uuid = ".1a2b3c4d-0000-4000-8000-0123456789ab"
	task := func(framework offer.FrameworkID, id offer.TaskID, name string, state offer.State) client.Task {
		return client.Task{Framework: framework, ID: id, Name: name, State: state}
	}
	known := inventory{
		frameworks: []client.Framework{{ID: "f-1", Name: "marathon"}, {ID: "f-4", Name: "run queued"}, {ID: "f-5", Name: "run gang"},
			{ID: "f-6", Name: "run single"}, {ID: "f-7", Name: "run backup", Completed: true}, {ID: "f-8", Name: "run again"}},
		tasks: []client.Task{task("f-1", "web"+uuid, "web", offer.Running), task("f-1", "old"+uuid, "old", offer.Killed),
			task("f-3", "sweep", "sweep", offer.Running), task("f-5", "run-5-0", "gang", offer.Running), task("f-5", "run-5-1", "gang", offer.Running),
			task("f-6", "run-6", "single", offer.Running), task("f-7", "run-7", "backup", offer.Finished), task("f-8", "run-8", "again", offer.Dropped)},
		jobs: []chronos.Summary{{Name: "backup", State: "idle"}, {Name: "cache", State: "idle"}, {Name: "Report"}, {Name: "report"}},
	}
	for _, id := range []string{"/web", "/shop/web", "/shop/cache", "/a/db", "/b/db"} {
		known.apps = append(known.apps, marathonapi.AppRef(id))
	}
	for text, want := range map[string]string{
		"web": "app /web", "WEB": "app /web", "shop/web": "app /shop/web", "/shop/web": "app /shop/web", "old": "app /old",
		"backup": "job backup", "run:backup": "run f-7", "Report": "job Report", "App:cache": "app /shop/cache", "job:cache": "job cache",
		"queued": "run f-4", "gang": "run f-5", "again": "run f-8", "single": "task run-6", "f-6": "run f-6", "run-5-1": "task run-5-1",
		"sweep": "batch job sweep", "marathon": "", "we": "", "job:web": "",

		"db":     `name "db" is ambiguous: it matches app:/a/db (in Marathon), app:/b/db (in Marathon); give one of these`,
		"cache":  `name "cache" is ambiguous: it matches app:/shop/cache (in Marathon), job:cache (in Chronos, idle); give one of these`,
		"REPORT": `name "REPORT" is ambiguous: it matches job:Report (in Chronos, ), job:report (in Chronos, ); give one of these`,
	} {
		known.batch = nil
		if text == "sweep" {
			known.batch = []job.Job{{ID: "sweep", State: job.Running, Framework: "f-3"}}
		}
		only, name := splitKind(text)
		got := ""
		if s, err := choose(name, known.candidates(only, name)); err != nil {
			got = err.Error()
		} else if s != nil {
			got = s.String()
		}
		require.Equal(t, want, got, text)
	}
}

func TestHint_NamesASchedulerThatIsDown(t *testing.T) {
	hint := func(f client.Framework) string {
		return new(resolver).hint(&inventory{frameworks: []client.Framework{f}}, "nightly")
	}
	require.Equal(t, "; framework chronos is not connected, so its definitions were not searched", hint(client.Framework{Name: "chronos"}))
	require.Empty(t, hint(client.Framework{Name: "chronos", Connected: true}))
	require.Empty(t, hint(client.Framework{Name: "chronos", Completed: true}))
	require.Empty(t, hint(client.Framework{Name: "spark"}))
}
