// Package sharing tests how the planner shares a simulated cluster between launchers, over hours and
// days. It judges by what frameworks observe: when their processes begin and end.
package sharing
