package main

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/framework/task"
)

// tally is a quick call. It adds a line with its attempt to the file "tally", and returns its input
// and that attempt.
var tally = task.Func("tally", func(ctx context.Context, token string) (string, error) {
	file, err := os.OpenFile(filepath.Join(ledger, "tally"), os.O_WRONLY|os.O_APPEND, 0)
	if err != nil {
		return "", err
	}
	defer file.Close()

	time.Sleep(2 * time.Millisecond)
	_, err = fmt.Fprintln(file, token, task.Attempt(ctx))
	return fmt.Sprint(token, " ", task.Attempt(ctx)), err
})

// handleBursts lets a test submit calls of tally. Those whose IDs end in "-once" must not run twice.
func handleBursts(mux *http.ServeMux, jobs *launcher.Launcher) {
	warm := tally.With(task.Options{Warm: true})
	once := tally.With(task.Options{Warm: true, Retry: &launcher.Retry{Losses: launcher.Never}})
	mux.HandleFunc("/burst", func(w http.ResponseWriter, r *http.Request) {
		var ids []string
		check(json.NewDecoder(r.Body).Decode(&ids))
		var calls []launcher.Task
		for _, id := range ids {
			f := warm
			if strings.HasSuffix(id, "-once") {
				f = once
			}
			call, err := f.Task(id, id)
			check(err)
			calls = append(calls, call)
		}
		if err := jobs.Enqueue(r.Context(), calls...); err != nil {
			http.Error(w, err.Error(), http.StatusInternalServerError)
		}
	})
}
