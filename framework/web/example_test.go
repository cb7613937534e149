package web_test

import (
	"context"
	"fmt"
	"log"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/meros-project/meros/framework"
	"github.com/meros-project/meros/framework/web"
)

// Refuse a client's URL at once, and not at the first webhook.
func ExampleCheckURL() {
	fmt.Println(web.CheckURL("https://hooks.example.com/jobs"))
	fmt.Println(web.CheckURL("ftp://hooks.example.com/jobs"))
	// Output:
	// <nil>
	// must be http:// or https:// with a host, and without a user
}

// Send a webhook to a URL that a client chose.
func ExamplePoster_Post() {
	poster := web.NewPoster(10 * time.Second)
	defer poster.Close()

	event := []byte(`{"job": "export", "status": "failed"}`)
	if err := poster.Post(context.Background(), "https://hooks.example.com/jobs", "", "", event); err != nil {
		log.Print(err)
	}
}

// Let clients reach the leading instance through any standby.
func ExampleNewRelay() {
	cfg := framework.Config{Name: "shop", Masters: []string{"master1:5050"}, StandBy: true, WebURL: "http://shop1:8080"}
	relay := web.NewRelay(cfg, "X-Shop-Via", func(w http.ResponseWriter, _ *http.Request, status int, why string) {
		http.Error(w, why, status)
	})

	var leads atomic.Bool // the scheduler sets it in Subscribed, and clears it when its session ends
	http.HandleFunc("GET /orders", func(w http.ResponseWriter, r *http.Request) {
		if !leads.Load() {
			relay.ServeHTTP(w, r)
			return
		}
		fmt.Fprintln(w, "[]")
	})
}

// Serve a framework's own metrics to Prometheus.
func ExampleMetrics() {
	var orders atomic.Int64
	http.HandleFunc("GET /metrics/prometheus", func(w http.ResponseWriter, r *http.Request) {
		web.Metrics(w, r, "shop", []web.Figure{{Name: "orders", Help: "Accepted orders.", Value: orders.Load(), Total: true}})
	})
}
