// Command meros-ec2 is the EC2 provider as a program for meros master --pool-provider. It finds its
// credentials as the AWS command line does.
package main

import (
	"context"
	"fmt"
	"os"

	"github.com/aws/aws-sdk-go-v2/config"

	"github.com/meros-project/meros/deploy/ec2"
	"github.com/meros-project/meros/master/pool/command"
)

func main() {
	if len(os.Args) != 2 {
		fmt.Fprintln(os.Stderr, "usage: meros-ec2 check|list|create|delete, with JSON on the standard input")
		os.Exit(2)
	}
	ctx := context.Background()
	cfg, err := config.LoadDefaultConfig(ctx)
	if err == nil {
		err = command.Serve(ctx, ec2.New(cfg), os.Args[1], os.Stdin, os.Stdout)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "meros-ec2:", err)
		os.Exit(1)
	}
}
