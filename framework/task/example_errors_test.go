package task_test

import (
	"context"
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/meros-project/meros/framework/task"
)

// A caller tells the causes of a failure apart with errors.Is. Of an error that the function itself
// has returned, only the text arrives.
func ExampleError() {
	divide := task.Func("divide-by", func(ctx context.Context, divisor string) (float64, error) {
		switch divisor {
		case "zero":
			return math.Inf(1), nil // JSON has no infinity
		case "pi":
			<-ctx.Done()
			return 0, ctx.Err()
		}
		return 0, fmt.Errorf("%q is not a number", divisor)
	})
	hurried := divide.With(task.Options{Timeout: time.Millisecond})

	report := func(_ float64, err error) {
		var failed *task.Error
		switch {
		case errors.Is(err, task.ErrTimeout):
			fmt.Println("give it more time")
		case errors.Is(err, task.ErrBadResult):
			fmt.Println("fix the function")
		case errors.As(err, &failed):
			fmt.Println("the function says:", failed.Text)
		}
	}
	ctx := context.Background()
	report(hurried.RunInline(ctx, nil, "slow", "pi"))
	report(divide.RunInline(ctx, nil, "infinite", "zero"))
	report(divide.RunInline(ctx, nil, "wrong", "cake"))
	// Output:
	// give it more time
	// fix the function
	// the function says: "cake" is not a number
}
