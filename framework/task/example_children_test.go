package task_test

import (
	"context"
	"fmt"
	"time"

	"github.com/meros-project/meros/framework/task"
)

// A parent asks two mirrors, takes the first answer, and cancels the other request.
func ExampleWaitAny() {
	download := task.Func("download", func(ctx context.Context, mirror string) (string, error) {
		latency := map[string]time.Duration{"far": time.Hour, "near": time.Minute}
		return "the file from " + mirror, task.Sleep(ctx, "transfer", latency[mirror])
	})
	fastest := task.Func("fastest-mirror", func(ctx context.Context, mirrors []string) (string, error) {
		var children []*task.Child[string]
		for _, mirror := range mirrors {
			children = append(children, download.Start(ctx, mirror, mirror))
		}
		first, err := task.WaitAny(ctx, "first", children...)
		if err != nil {
			return "", err
		}
		for i, child := range children {
			if i != first {
				child.Cancel() // otherwise the parent ends only after it
			}
		}
		return children[first].Wait()
	})

	run := &task.Inline{Now: time.Now()} // a virtual clock
	fmt.Println(fastest.RunInline(context.Background(), run, "fetch", []string{"far", "near"}))
	// Output: the file from near <nil>
}

// One call may start at most MaxChildren children, so larger work is divided among them.
func ExampleFunction_Start_manyItems() {
	type rows struct{ First, End int }
	export := task.Func("export-rows", func(_ context.Context, r rows) (int, error) { return r.End - r.First, nil })
	exportTable := task.Func("export-table", func(ctx context.Context, total int) ([]int, error) {
		size := max(1000, (total+task.MaxChildren-1)/task.MaxChildren)
		var children []*task.Child[int]
		for first := 0; first < total; first += size {
			children = append(children, export.Start(ctx, fmt.Sprint("from-", first), rows{first, min(first+size, total)}))
		}
		return task.WaitAll(children...)
	})

	fmt.Println(exportTable.RunInline(context.Background(), nil, "orders", 2500))
	// Output: [1000 1000 500] <nil>
}

// A header, such as the ID of a request, reaches a call and all its descendants.
func ExampleHeader() {
	ship := task.Func("ship", func(ctx context.Context, item string) (string, error) {
		return item + " for request " + task.Header(ctx, "request"), nil
	})
	order := task.Func("place-order", func(ctx context.Context, item string) (string, error) {
		return ship.Start(ctx, "ship", item).Wait()
	})

	ctx := task.WithHeader(context.Background(), "request", "r-42")
	fmt.Println(order.RunInline(ctx, nil, "order-7", "a kettle"))
	// Output: a kettle for request r-42 <nil>
}
