package client

import (
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestWatchEndpoints_KeepsEndpointsAcrossAFailover(t *testing.T) {
	t.Parallel()
	const a, b, c = `{"task_id":"a","slave_id":"s-1"}`, `{"task_id":"b","slave_id":"s-2"}`, `{"task_id":"c","slave_id":"s-1"}`
	leaders := []string{
		`{"complete":true,"endpoints":[` + a + `,` + b + "]}\n\n",
		`{"complete":true,"unheard":["s-1","s-2"]}` + "\n",
		`{"endpoints":[]}` + "\n" + `{"endpoints":[` + c + "]}\n" + `{"complete":true,"endpoints":[` + c + "]}\n",
		`{"complete":true,"unheard":["s-2"]}` + "\n",
	}
	var calls atomic.Int32
	master := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.RequestURI() == "/services/db.shop?follow=true" {
			fmt.Fprint(w, leaders[calls.Add(1)-1])
		}
	}))
	defer master.Close()
	client, err := New(Config{Masters: []string{master.URL}})
	require.NoError(t, err)
	defer client.Close()
	var seen []string
	enough := errors.New("enough")
	require.Equal(t, enough, client.WatchEndpoints(t.Context(), "DB.shop.meros", func(s Service) error {
		var tasks strings.Builder
		for _, e := range s.Endpoints {
			tasks.WriteString(string(e.Task))
		}
		if seen = append(seen, tasks.String()); len(seen) == 6 {
			return enough
		}
		return nil
	}))
	require.Equal(t, []string{"ab", "ab", "ab", "cb", "c", ""}, seen)

	_, err = client.Endpoints(t.Context(), "my_db")
	require.ErrorContains(t, err, `"my_db" is not a valid DNS label`)
}
