package offer_test

import (
	"fmt"

	"github.com/meros-project/meros/offer"
)

func ExampleNewCommand() {
	c := offer.NewCommand("echo", "two words")
	fmt.Printf("%s %q\n", c.Value, c.Arguments)
	// Output: echo ["echo" "two words"]
}
