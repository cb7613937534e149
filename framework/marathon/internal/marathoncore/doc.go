// Package marathoncore is Marathon's state machine, which holds the apps and their instances, and
// decides what to start and to kill.
//
// A Core changes only in Step. It has no clock, I/O or goroutine: package marathon performs its
// effects in order and reports the results as events.
//
// # Durability
//
// A request changes nothing until its Commit succeeds. It is then applied as a whole and answered.
// An instance is stored with its placement before it is launched, and marked as terminating before
// it is killed. A deployment's step is stored before it begins. A new leader therefore knows every
// instance that may be running, and continues where the last leader stopped.
//
// # Reconciliation
//
// There is no work queue. Whenever an app changes, its instances are counted and compared with its
// definition, and instances are started or killed. During an upgrade this stays within the bounds
// of the app's upgrade strategy.
package marathoncore
