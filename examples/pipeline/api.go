package main

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strconv"

	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/framework/launcher/job"
	"github.com/meros-project/meros/framework/task"
	"github.com/meros-project/meros/offer"
)

const maxCaption = 1 << 20

var errBadRequest = errors.New("bad request")

// An api takes orders. It authenticates nobody. A client may repeat any request, on any replica.
type api struct{ jobs *launcher.Launcher }

func newAPI(jobs *launcher.Launcher) http.Handler {
	a, mux := api{jobs}, http.NewServeMux()
	mux.Handle("PUT /posters/{id}", handler(a.order))
	mux.Handle("GET /posters/{id}/progress", handler(a.progress))
	mux.Handle("PUT /posters/{id}/approval", handler(a.approve))
	mux.Handle("GET /posters/{id}", handler(a.download))
	return mux
}

// order stores the request's body as the caption, and starts the workflow.
func (a api) order(w http.ResponseWriter, r *http.Request) error {
	query := r.URL.Query()
	width, badWidth := strconv.Atoi(cmp.Or(query.Get("width"), "72"))
	height, badHeight := strconv.Atoi(cmp.Or(query.Get("height"), "24"))
	p := Poster{Customer: cmp.Or(query.Get("customer"), "walk-in"), Width: width, Height: height}
	if err := cmp.Or(badWidth, badHeight, p.validate()); err != nil {
		return fmt.Errorf("%w: %w", errBadRequest, err)
	}

	caption, err := task.WriteFile(a.jobs.WithFiles(r.Context()), func(file io.Writer) error {
		if _, err := io.Copy(file, http.MaxBytesReader(w, r.Body, maxCaption)); err != nil {
			return fmt.Errorf("%w: the caption (allowed: up to %d bytes): %w", errBadRequest, maxCaption, err)
		}
		return nil
	})
	if err != nil {
		return err
	}
	return poster.Submit(r.Context(), a.jobs, r.PathValue("id"), Order{p, caption})
}

// progress prints each change of a poster's job, until it waits for its approval or has ended.
func (a api) progress(w http.ResponseWriter, r *http.Request) error {
	for j, err := range a.jobs.Watch(r.Context(), r.PathValue("id")) {
		if err != nil {
			return err
		}
		note := ""
		if j.Progress != nil {
			note = j.Progress.Note
		}
		fmt.Fprintf(w, "%s, %d steps done: %s\n", j.State, j.Children[job.Succeeded], note)
		_ = http.NewResponseController(w).Flush() // a client that has left ends the watch
		if j.State == job.Suspended && note == proofNote {
			break
		}
	}
	return nil
}

func (a api) approve(_ http.ResponseWriter, r *http.Request) error {
	return a.jobs.SendSignal(r.Context(), r.PathValue("id"), job.Signal{Name: "approval", Payload: []byte(`{"Approved": true}`)})
}

// download waits for the poster.
func (a api) download(w http.ResponseWriter, r *http.Request) error {
	file, err := poster.Wait(r.Context(), a.jobs, r.PathValue("id"))
	if err != nil {
		return err
	}
	content, err := file.Open(a.jobs.WithFiles(r.Context()))
	if err != nil {
		return err
	}
	defer content.Close()

	w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	if _, err := io.Copy(w, content); err != nil {
		panic(http.ErrAbortHandler) // or the client would take a part for the whole
	}
	return nil
}

type handler func(http.ResponseWriter, *http.Request) error

func (h handler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if err := h(w, r); err != nil {
		http.Error(w, err.Error(), statusOf(err))
	}
}

func statusOf(err error) int {
	_, hasFailed := errors.AsType[*task.Error](err)
	switch {
	case hasFailed:
		return http.StatusInternalServerError
	case errors.Is(err, errBadRequest), errors.Is(err, &offer.Refusal{Reason: offer.ReasonInvalidField}):
		return http.StatusBadRequest
	case errors.Is(err, launcher.ErrUnknownTask):
		return http.StatusNotFound
	case errors.Is(err, launcher.ErrIDReused):
		return http.StatusConflict
	case errors.Is(err, launcher.ErrResultExpired):
		return http.StatusGone
	}
	return http.StatusServiceUnavailable // the client repeats the request
}
