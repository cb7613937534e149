package main

import (
	"encoding/json"
	"errors"
	"net/http"

	"github.com/meros-project/meros/framework/controller"
	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/offer"
)

const maxBody = 64 << 10

// newAPI returns the product's own API, which every replica serves. It authenticates nobody.
func newAPI(jobs *launcher.Launcher, sites *controller.Controller[Site, SiteStatus]) *http.ServeMux {
	mux := http.NewServeMux()
	mux.HandleFunc("PUT /jobs/{id}", func(w http.ResponseWriter, r *http.Request) {
		var text string
		if decode(w, r, &text) {
			reply(w, "stored", countWords.Submit(r.Context(), jobs, r.PathValue("id"), text))
		}
	})
	mux.HandleFunc("GET /jobs/{id}", func(w http.ResponseWriter, r *http.Request) {
		count, err := countWords.Wait(r.Context(), jobs, r.PathValue("id"))
		reply(w, count, err)
	})
	mux.HandleFunc("PUT /sites/{name}", func(w http.ResponseWriter, r *http.Request) {
		var site Site
		if decode(w, r, &site) {
			_, err := sites.Apply(r.Context(), r.PathValue("name"), site)
			reply(w, "stored", err)
		}
	})
	mux.HandleFunc("GET /sites/{name}", func(w http.ResponseWriter, r *http.Request) {
		site, err := sites.Get(r.Context(), r.PathValue("name"))
		reply(w, site.Status, err)
	})
	return mux
}

func decode(w http.ResponseWriter, r *http.Request, into any) bool {
	err := json.NewDecoder(http.MaxBytesReader(w, r.Body, maxBody)).Decode(into)
	if err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
	}
	return err == nil
}

func reply(w http.ResponseWriter, result any, err error) {
	switch {
	case err == nil:
		_ = json.NewEncoder(w).Encode(result)
	case errors.Is(err, launcher.ErrUnknownTask), errors.Is(err, controller.ErrNotFound):
		http.Error(w, err.Error(), http.StatusNotFound)
	case errors.Is(err, launcher.ErrIDReused), errors.Is(err, &offer.Refusal{Reason: offer.ReasonInvalidField}):
		http.Error(w, err.Error(), http.StatusBadRequest)
	default: // every request may be repeated, on any replica
		http.Error(w, err.Error(), http.StatusServiceUnavailable)
	}
}
