// Package scorecard finds changes that make a service's bad day worse. Package baddays asks whether a
// rule was broken; this one measures the harm that stays within the rules.
//
// A cell, named INCIDENT/BEHAVIOUR/KIND, is a small simulated cluster with default settings. It runs the
// service under test and a healthy bystander, and is watched for 20 minutes from the incident. A process
// serves if it works and the masters list it as an endpoint. Less is better in every column:
//
//	dark         seconds in which no instance serves
//	missing      instance-seconds below the requested number
//	kills        of sound instances of the requested version, other than by a drain
//	starts       of the service's processes
//	done         seconds from the last request, or else the incident, until the request is fulfilled
//	bystander    instance-seconds that the bystander lost
//	cron         minutes in which a job that is due every minute did not start
//	late         seconds for which a nightly job waited
//	unnamed      seconds of trouble, after its first two minutes, in which no problem named the service
//	unavoidable  the part of missing that the incident alone explains; it is never compared
//
// testdata/table.tsv has these numbers for three seeds. A cell is worse if, in some column, every seed
// exceeds the stored worst by a quarter plus that column's slack. It is better if the reverse holds.
// So a run plays one seed, and the others only while a cell looks changed.
//
// Without flags, the test plays a sample. In this directory:
//
//	go test -v -run Compare -cells .                     # all cells: which changed, and the sums
//	go test -v -run Compare -cells '^hotfix/' -seeds 3   # some cells, with every seed
//	go test -v -run Compare -cells . -rewrite            # also store the selected cells
//	go test -v -run Story -cells overload/sheds/pod -seed 2   # one cell, second by second
//	go test -v -run Diff -old FILE                       # an earlier table against the stored one
//
// The sums are means over the seeds. They are also given for the 308 base cells alone, which stay
// comparable between releases when incidents and kinds are added.
//
// The files:
//
//   - cells_test.go: the behaviours, and how cells are formed.
//   - incidents_test.go, faults_test.go, jobs_test.go: the incidents, and their steps.
//   - kind_*_test.go: the kinds of service. A new kind is one such file that calls addKind.
//   - world_test.go, marathon_test.go: playing a cell.
//   - process_test.go: how the programs act.
//   - observe_test.go: scoring each second.
//   - table_test.go, compare_test.go: the stored table, and the comparison.
//   - scorecard_test.go, plants_test.go: the commands above, and planted bugs.
package scorecard
