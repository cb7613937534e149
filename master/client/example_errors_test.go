package client_test

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"

	"github.com/meros-project/meros/master/client"
)

// A retry cannot help if the TLS settings of the two sides do not fit. Problem says what to change.
func ExampleSecurityError() {
	check := func(server *httptest.Server, config *tls.Config) {
		c, err := client.New(client.Config{Masters: []string{server.Listener.Addr().String()}, TLS: config})
		if err != nil {
			log.Fatal(err)
		}
		defer c.Close()

		_, err = c.Problems(context.Background())
		var mismatch *client.SecurityError
		switch {
		case errors.Is(err, client.ErrNoLeader):
			fmt.Println("try again after the election")
		case !errors.As(err, &mismatch):
			fmt.Println(err)
		case mismatch.Problem == client.ServerHasNoTLS:
			fmt.Println("check the address, or start the master with TLS")
		case mismatch.Problem == client.ServerNotTrusted:
			fmt.Println("add the cluster's CA to Config.TLS.RootCAs")
		}
	}

	// These servers stand in for a master without TLS, and for one with an unknown CA.
	healthy := http.HandlerFunc(func(http.ResponseWriter, *http.Request) {})
	plain, secure := httptest.NewServer(healthy), httptest.NewUnstartedServer(healthy)
	defer plain.Close()
	secure.Config.ErrorLog = log.New(io.Discard, "", 0)
	secure.StartTLS()
	defer secure.Close()

	check(plain, &tls.Config{})
	check(secure, &tls.Config{})
	// Output:
	// check the address, or start the master with TLS
	// add the cluster's CA to Config.TLS.RootCAs
}
