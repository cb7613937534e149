package marathonapi

import (
	"context"
	"encoding/json"
	"fmt"
	"path"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"
)

// Version 3 has 8 instances of "new", and is not fully available yet.
func TestHistory_LastGoodDuringAScaling(t *testing.T) {
	const old2, new0, new2 = `{"cmd":"old","instances":2}`, `{"cmd":"new","instances":0}`, `{"cmd":"new","instances":2}`
	for name, tc := range map[string]struct {
		first, second string
		app, queue    string
		want          Time
	}{
		"Starting":       {first: old2, second: new2, want: "1"},
		"EarlierFailure": {first: old2, second: new2, app: `,"lastTaskFailure":{"timestamp":"2"}`, want: "1"},
		"Failing":        {first: old2, second: new2, app: `,"lastTaskFailure":{"timestamp":"4"}`, want: "2"},
		"NoRoom":         {first: old2, second: new2, queue: `{"app":{"id":"/web"},"why":["no room"]}`, want: "2"},
		"Restarting":     {first: old2, second: new2, app: `,"tasks":[{"state":"TASK_RUNNING","outdated":true}]`, want: "2"},
		"WasStopped":     {first: old2, second: new0, want: "2"},
		"OnlyEverScaled": {first: new0, second: new2, want: "2"},
		"WithARelease":   {first: new2, second: old2, want: "2"},
	} {
		answers := map[string]string{
			"1": tc.first, "2": tc.second, "3": `{"cmd":"new","instances":8}`,
			"apps":  fmt.Sprintf(`{"apps":[{"id":"/web","version":"3"%s}]}`, tc.app),
			"queue": fmt.Sprintf(`{"queue":[%s]}`, tc.queue),
		}
		marathon := Client(func(_ context.Context, _, url string, _, out any) error {
			url, _, _ = strings.Cut(url, "?")
			if answer, found := answers[path.Base(url)]; found {
				return json.Unmarshal([]byte(answer), out)
			}
			return nil
		})
		app := &Status{Ref: AppRef("/web"), Waiting: []string{"just submitted"}}
		h, err := marathon.History(t.Context(), app)
		require.NoError(t, err)
		h.Versions, h.good = []Time{"3", "2", "1"}, []Time{"2", "1"}

		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				got, err := h.LastGood(t.Context())
				require.NoError(t, err)
				require.Equal(t, tc.want, got)
			})
		})
	}
}
