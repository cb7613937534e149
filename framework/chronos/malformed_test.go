package chronos_test

import (
	"fmt"
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/chronos"
	"github.com/meros-project/meros/framework/store"
)

func TestSchedule_MalformedIsRefused(t *testing.T) {
	x := startIdleSite(t, chronos.Config{})
	post := func(fields string) (int, string) {
		return x.call("POST", "/v1/scheduler/iso8601", `{"name":"a","command":"true",`+fields+`}`)
	}
	for _, schedule := range []string{"R//P1T12H", "R//PT1H2H", "R//PT1M1H", "R//PP1D", "R//PT1HT1M", "R//P1P2D",
		"*-5 * * * *", "0 ?-5/2 * * *", ", * * * *", "1,,2 * * * *", "0 0 * * 1,"} {
		status, text := post(fmt.Sprintf(`"schedule":%q`, schedule))
		require.Equal(t, http.StatusUnprocessableEntity, status, "%s: %s", schedule, text)
		require.Contains(t, text, "schedule")
	}
	for _, field := range []string{"epsilon", "lease"} {
		status, text := post(never + fmt.Sprintf(`,%q:"P1T2M"`, field))
		require.Equal(t, http.StatusUnprocessableEntity, status, text)
		require.Contains(t, text, field)
	}
	for _, schedule := range []string{"R//P1DT12H", "R//P1Y2M3W4DT5H6M7.5S", "R1//P", "*/5,7 1-5 ? * MON-FRI", "0 0 L-2 * *", "@daily"} {
		status, text := post(fmt.Sprintf(`"schedule":%q`, schedule))
		require.Less(t, status, 300, "%s: %s", schedule, text)
	}
}

func TestSchedule_StoredMalformedKeepsItsMeaning(t *testing.T) {
	st := store.Memory()
	for name, schedule := range map[string]string{"period": "R/2120-01-01T00:00:00Z/P1T12H", "cron": "0 0 1 1 *-5"} {
		spec := fmt.Sprintf(`{"name":%q,"command":"true","cpus":1,"mem":1,"disk":1,"epsilon":"P1T2M","catchup":"none","schedule":%q}`, name, schedule)
		_, err := store.Commit(t.Context(), st, store.Change{Key: "j/" + name, Value: []byte(spec)})
		require.NoError(t, err)
	}
	x := startIdleSite(t, chronos.Config{Store: st})

	for _, name := range []string{"period", "cron"} {
		require.NoError(t, x.client().PauseJob(t.Context(), name))
		require.NoError(t, x.client().ResumeJob(t.Context(), name))
		require.NotEmpty(t, x.job(name).NextRun)
	}
}
