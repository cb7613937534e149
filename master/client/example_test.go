package client_test

import (
	"context"
	"log"
	"os"

	"github.com/meros-project/meros/master/client"
)

// Follow the output of the task named "web" until it ends.
func Example() {
	ctx := context.Background()
	c, err := client.New(client.Config{Masters: []string{"127.0.0.1:5050"}})
	if err != nil {
		log.Fatal(err)
	}
	defer c.Close()
	task, err := c.FindTask(ctx, "", "web")
	if err == nil {
		err = c.Output(ctx, task, os.Stdout, client.OutputOptions{Tail: 10, Follow: true})
	}
	if err != nil {
		log.Print(err)
	}
}
