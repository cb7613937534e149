package chronos_test

import (
	"context"
	"errors"
	"log"
	"net/http"
	"os"

	"github.com/meros-project/meros/framework"
	"github.com/meros-project/meros/framework/chronos"
	"github.com/meros-project/meros/framework/store"
)

// A request that was interrupted may have started the run, so look before you repeat it.
func ExampleError() {
	var jobs *chronos.Client // from chronos.NewClient

	err := jobs.RunNow(context.Background(), "report", "")
	if e, ok := errors.AsType[*chronos.Error](err); ok && e.Status == http.StatusGatewayTimeout {
		log.Print("the outcome is unknown; see the job's history")
	} else if err != nil {
		log.Fatal(err)
	}
}

// Send notices by mail to each job's owners.
func ExampleMail() {
	mail := chronos.Mail{Server: "smtp.example.org:587", From: "chronos@example.org", User: "chronos", Password: os.Getenv("SMTP_PASSWORD")}
	c, err := chronos.New(chronos.Config{Store: store.InCluster(), Notify: []chronos.Notifier{mail},
		Framework: framework.Config{Masters: []string{"127.0.0.1:5050"}, StandBy: true}})
	if err != nil {
		log.Fatal(err)
	}
	log.Print(c.Run(context.Background()))
}
