package main

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"strconv"
	"sync"
)

// A Transfer is a request to the bank.
type Transfer struct {
	Bank  string
	Key   string
	Cents int32
}

// A Decision is the bank's answer to a Transfer.
type Decision struct {
	Accepted bool
	Balance  int64 // the current one, also for a repeated key
}

// callBank returns an error only if the decision is unknown.
func callBank(ctx context.Context, t Transfer) (d Decision, err error) {
	r, err := http.NewRequestWithContext(ctx, "PUT", fmt.Sprintf("%s/%s?cents=%d", t.Bank, t.Key, t.Cents), nil)
	if err != nil {
		return d, err
	}
	response, err := http.DefaultClient.Do(r)
	if err != nil {
		return d, err
	}
	defer response.Body.Close()

	d.Accepted = response.StatusCode == http.StatusOK
	declined := response.StatusCode == http.StatusPaymentRequired
	if !d.Accepted && !declined {
		return d, fmt.Errorf("the bank answered %s", response.Status)
	}
	err = json.NewDecoder(response.Body).Decode(&d.Balance)
	return d, err
}

// newBank stands in for a real bank. It decides each key only once.
func newBank() http.Handler {
	var mu sync.Mutex
	balances := map[string]int64{} // by account
	accepted := map[string]bool{}  // by key

	mux := http.NewServeMux()
	mux.HandleFunc("PUT /{name}/transfer/{id}", func(w http.ResponseWriter, r *http.Request) {
		name, key := r.PathValue("name"), r.URL.Path
		cents, _ := strconv.ParseInt(r.FormValue("cents"), 10, 32) // callBank has formatted it
		mu.Lock()
		defer mu.Unlock()

		if _, repeated := accepted[key]; !repeated {
			accepted[key] = balances[name]+cents >= 0
			if accepted[key] {
				balances[name] += cents
			}
		}
		if !accepted[key] {
			w.WriteHeader(http.StatusPaymentRequired)
		}
		fmt.Fprint(w, balances[name])
	})
	return mux
}
