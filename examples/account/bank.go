package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"sync"

	"github.com/meros-project/meros/framework/task"
)

// A Transfer is a request to the bank.
type Transfer struct {
	Bank  string
	Key   string
	Cents int32
}

// callBank returns the account's current balance. A declined transfer is a permanent error.
func callBank(ctx context.Context, t Transfer) (balance int64, err error) {
	r, err := http.NewRequestWithContext(ctx, "PUT", fmt.Sprintf("%s/%s?cents=%d", t.Bank, t.Key, t.Cents), nil)
	if err != nil {
		return 0, err
	}
	response, err := http.DefaultClient.Do(r)
	if err != nil {
		return 0, err
	}
	defer response.Body.Close()

	switch response.StatusCode {
	case http.StatusOK:
		err = json.NewDecoder(response.Body).Decode(&balance)
		return balance, err
	case http.StatusPaymentRequired:
		return 0, task.Permanent(errors.New("insufficient funds"))
	}
	return 0, fmt.Errorf("the bank answered %s", response.Status)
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
