// Package sharing tests how the planner shares a simulated cluster between launchers, over hours and
// days. It judges by what frameworks observe: when their processes begin and end.
//
// To try more hostile tenants against a guarantee:
//
//	go test -tags integration ./internal/tests/sharing -run Neighbour -neighbour.seeds 100
package sharing
