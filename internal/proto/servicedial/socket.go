package servicedial

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"

	"github.com/meros-project/meros/internal/base/httpclient"
)

// Route is the pattern at which a slave serves Handler to its functions. It needs no token: addresses
// are as public as in DNS.
const Route = "GET /services/{network}/{address}"

// maxAnswerBytes leaves room for a Why that lists all ports of a task.
const maxAnswerBytes = 64 << 10

// Handler serves a Lookup at Route.
func Handler(lookup Lookup) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		t, err := parseTarget(r.PathValue("network"), r.PathValue("address"))
		if err != nil {
			http.Error(w, err.Error(), http.StatusBadRequest)
			return
		}
		answer, err := lookup(r.Context(), t)
		if err != nil {
			http.Error(w, err.Error(), http.StatusServiceUnavailable)
			return
		}
		_ = json.NewEncoder(w).Encode(answer) // the caller has gone
	})
}

// Remote returns the Lookup that a Handler serves at the other end of connect.
func Remote(connect func(context.Context) (net.Conn, error)) Lookup {
	slave := httpclient.Transport(httpclient.Options{
		Dial: func(ctx context.Context, _, _ string) (net.Conn, error) { return connect(ctx) },
	})
	return func(ctx context.Context, t Target) (answer Answer, err error) {
		request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://slave/services/"+t.network()+"/"+t.address(), nil)
		if err != nil {
			return answer, err
		}
		response, err := slave.RoundTrip(request)
		if err != nil {
			return answer, err
		}
		defer response.Body.Close()

		body, err := io.ReadAll(io.LimitReader(response.Body, maxAnswerBytes))
		if err != nil {
			return answer, err
		}
		if response.StatusCode != http.StatusOK {
			return answer, fmt.Errorf("slave: %s", strings.TrimSpace(string(body)))
		}
		err = json.Unmarshal(body, &answer)
		return answer, err
	}
}
