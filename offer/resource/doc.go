// Package resource parses, adds, subtracts and compares the resources of slaves, offers and tasks:
// cpus, memory, disk, ports and any custom resource that a slave declares.
//
//	total := resource.Must("cpus:4;mem:8192;ports:[31000-32000]")
//	task := resource.Must("cpus:0.1;mem:64;ports:[31000-31000]")
//	left, ok := total.Sub(task) // cpus:3.9;mem:8128;ports:[31001-32000], true
//
// A [Resource] is one entry: an amount of a named resource, with its reservations, volume and flags.
// Its value is a [Scalar] (an integer number of thousandths), [Ranges] or a [Set]. [Resources] is a
// collection of entries in canonical form. Arithmetic is exact, so rounding errors never accumulate.
// [Quantities] holds only names and amounts, for quotas and totals.
//
// # Reservations and volumes
//
// Two entries add up if they have the same identity ([Resource.SameKind]), which includes their
// reservations. Use [Resources.Find] to pick resources whatever their reservation. Reservations form
// a stack, in which each refines the previous one for a descendant role. Only the first can be
// static, and only dynamic ones can be undone. A persistent volume is disk that cannot be split. A
// shared volume is counted instead, and several tasks may hold it at once.
//
// # Formats and validation
//
// The text form is that of Mesos' --resources flag. The JSON form is that of Mesos' v1 API, and can
// express every value. Parsing returns a canonical value, or an [*Error] that names the wrong field
// and what is allowed. Only [Must] panics on bad input. Call [Resources.Validate] before you use a
// value that was decoded in any other way.
//
// All values are immutable by convention: no method changes its receiver, results may share memory
// with arguments, and concurrent reads are safe. The package reads no clock, does no I/O, keeps no
// state and imports only the standard library.
package resource
