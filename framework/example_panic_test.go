package framework_test

import (
	"context"
	"errors"
	"fmt"

	"github.com/meros-project/meros/framework"
	"github.com/meros-project/meros/isolation/isolationtest"
)

// A panic in a handler ends only the session, and a new one follows. Calls to the old one fail.
func ExampleRestartOnPanic() {
	masters, stop := cluster(&isolationtest.Runner{})
	defer stop()

	var first *framework.Session
	err := framework.RestartOnPanic(context.Background(), nil, func(ctx context.Context) error {
		return framework.Run(ctx, framework.Config{Name: "fragile", Masters: masters}, framework.Funcs{
			OnSubscribed: func(_ context.Context, s *framework.Session) error {
				if first == nil {
					first = s
					panic("a bug")
				}
				fmt.Println("the first session has ended:", errors.Is(first.Revive(), framework.ErrEnded))
				return s.Teardown()
			},
		})
	})
	fmt.Println(err)
	// Output:
	// the first session has ended: true
	// <nil>
}
