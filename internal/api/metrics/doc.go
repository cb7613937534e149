// Package metrics writes figures: as Prometheus reads them, and under the names of Mesos. It is the one place that knows Prometheus' client library.
//
// Who has figures lists them anew for each answer, as plain values: there is nothing to register, and nothing global. Only what cannot be asked
// for later, how long things have taken, is kept here, in a [Set].
package metrics
