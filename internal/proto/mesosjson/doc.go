// Package mesosjson has the forms in which Mesos' older endpoints, /state above all, tell of tasks and resources. Service discovery, dashboards and the
// mesos command read them, from masters and from slaves alike.
package mesosjson
