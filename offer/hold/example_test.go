package hold_test

import (
	"context"
	"fmt"
	"log"

	"github.com/meros-project/meros/master/client"
	"github.com/meros-project/meros/offer/hold"
)

// Resume a restored cluster if all its slaves are back.
func Example() {
	c, err := client.New(client.Config{Masters: []string{"127.0.0.1:5050"}})
	if err != nil {
		log.Fatal(err)
	}
	defer c.Close()

	ctx := context.Background()
	report, err := c.Hold(ctx)
	switch {
	case err != nil:
		log.Print(err)
	case !report.OnHold:
		fmt.Println("the cluster is not on hold")
	case report.MissingCount > 0:
		fmt.Println(report.MissingCount, "slaves are missing")
	default:
		// Without Confirmed, this is refused if it might end work.
		if err := c.Resume(ctx, hold.Resumption{}); err != nil {
			log.Print(err)
		}
	}
}
