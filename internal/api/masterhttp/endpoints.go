package masterhttp

import (
	"bytes"
	"encoding/json"
	"net/http"
	"time"

	"github.com/meros-project/meros/internal/base/servicename"
	"github.com/meros-project/meros/internal/core/mastercore"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/access"
)

const (
	maxServiceWatchers = 1024
	serviceInterval    = 100 * time.Millisecond
)

type serviceJSON struct {
	Name      string           `json:"name"`
	Instances int              `json:"instances"`
	Available int              `json:"available"`
	Endpoints []offer.Endpoint `json:"endpoints"`
	Problems  []string         `json:"problems,omitempty"`
	Complete  bool             `json:"complete"`
	Unheard   []offer.SlaveID  `json:"unheard,omitempty"`
}

// servicesOf returns the service of a name, even if it has no task, or all services if name is empty.
func servicesOf(v *mastercore.View, name string) []serviceJSON {
	found, complete := v.Services(name)
	if name != "" && len(found) == 0 {
		found = []mastercore.Service{{Name: name}}
	}
	out := make([]serviceJSON, len(found))
	for i, s := range found {
		out[i] = serviceJSON{s.Name, s.Instances, s.Available, append([]offer.Endpoint{}, s.Endpoints...), s.Problems, complete, nil}
		if name != "" && len(s.Endpoints) == 0 {
			out[i].Unheard = v.UnheardSlaves()
		}
	}
	return out
}

func (h *handler) services(w http.ResponseWriter, _ *http.Request, v *mastercore.View) {
	reply(w, map[string]any{"services": servicesOf(v, "")})
}

// endpoints serves the endpoints of one name. With follow=true it sends them again, as a line, after
// each change, until this master stops leading. An empty line is a heartbeat.
func (h *handler) endpoints(w http.ResponseWriter, r *http.Request) {
	if err := servicename.Validate(r.PathValue("name")); err != nil {
		fail(w, http.StatusBadRequest, offer.Refuse(offer.ReasonInvalidField, err.Error()))
		return
	}
	name := servicename.Canonical(r.PathValue("name"))
	if r.URL.Query().Get("follow") != "true" {
		h.view(func(w http.ResponseWriter, _ *http.Request, v *mastercore.View) { reply(w, servicesOf(v, name)[0]) })(w, r)
		return
	}
	release, err := h.serviceWatchers.Take(r.Context(), "service watches", maxServiceWatchers)
	if err != nil {
		fail(w, http.StatusTooManyRequests, err)
		return
	}
	defer release()
	v := h.s.View(r.Context())
	if v == nil {
		h.redirect(w, r)
		return
	}
	w.Header().Set("Content-Type", "application/x-ndjson")
	out := newSink(w)
	var sent []byte
	var beat time.Time
	for ; v != nil && access.Can(r.Context(), access.ViewCluster, access.Object{}); v = h.s.View(r.Context()) {
		line, _ := json.Marshal(servicesOf(v, name)[0]) // strings and numbers cannot fail
		changed := !bytes.Equal(line, sent)
		if changed {
			sent, out.buffer = line, append(out.buffer, line...)
		}
		if changed || time.Since(beat) >= eventBeat {
			beat, out.buffer = time.Now(), append(out.buffer, '\n')
			if out.flush() != nil {
				return
			}
		}
		select {
		case <-r.Context().Done():
			return
		case <-time.After(serviceInterval - time.Duration(time.Now().UnixNano())%serviceInterval): // in step, so that watchers share one view
		}
	}
}
