# Each case begins with ### and its name, and runs after these functions in a directory of its own.
# Cases run side by side, so each asks only about its own jobs. A job's ID is masked at the start of
# a line; print no other number there.

# submit ARGS... runs sbatch and sets $id.
submit() {
  id=$(sbatch --parsable "$@")
  echo "$id" >>.ids
}

# await COMMAND... polls until the command succeeds.
await() {
  local deadline=$((SECONDS + 150))
  until "$@"; do
    [ $SECONDS -lt $deadline ] || { echo "timed out: $*; $(sacct -X -P -j "$id")" >&2; exit 1; }
    sleep 1
  done
}

# Slurm refuses to change a job while its database gives that job an index.
scontrol() {
  local status
  while status=0; command scontrol "$@" 2>.error || status=$?; grep -q 'DB index is being set' .error; do sleep 0.5; done
  cat .error >&2
  rm .error
  return $status
}

# all_in STATE says whether sacct shows the job, or all its members, in that state.
all_in() { [ "$(sacct -X -n -P -o state -j "$id" | cut -d' ' -f1 | sort -u)" = "$1" ]; }
reaches() { await all_in "$1"; }
prints() { [ "$("${@:2}")" = "$1" ]; }

# recorded waits until sacct knows all about the job. Slurm may store its end seconds before its start.
recorded() { await prints batch sacct -X -n -P -j "${1:-$id}" -o partition; }

# run ARGS... submits a job, waits until it has succeeded and prints its output. Slurm's srun
# reports it if the step before has not yet given up its cpus.
run() {
  submit -o out "$@"
  reaches COMPLETED
  sed -E '/^srun: (Job [0-9]+ step creation|Step created for)/d' out
}

# try COMMAND... prints the exit status too, and whether a failure has a message. Its words may differ.
try() {
  local status=0
  "$@" 2>.stderr || status=$?
  echo "$*: status $status$([ $status = 0 ] || [ ! -s .stderr ] || echo ', with a message')" | sed "s/ $id:/ ID:/"
}

# shape hides the digits of times.
shape() { sed -E 's/[0-9]{4}-[0-9]{2}-[0-9]{2}T[0-9:]{8}/DATE/g; s/\b00:0[0-9]:[0-9]{2}\b/HH:MM:SS/g; s/\b[0-9]:[0-9]{2}\b/M:SS/g'; }

# variables NAME... is a command that prints these variables of Slurm.
variables() { for name; do printf 'echo %s=${SLURM_%s-unset}; ' "$name" "$name"; done; }

# keys KEY... picks from the output of scontrol show job.
keys() { tr ' ' '\n' | grep -E "^($(IFS='|'; echo "$*"))=" | sort; }

### sbatch-message
sbatch --wrap true | sed -E 's/ [0-9]+$/ NUMBER/'
sbatch --parsable --wrap true | sed -E 's/^[0-9]+$/NUMBER/'

### sbatch-default-output
submit --wrap 'echo out; echo err >&2; pwd; id -un'
reaches COMPLETED
cat "slurm-$id.out"
stat -c %U "slurm-$id.out"

### sbatch-separate-error
run -e err --wrap 'echo to out; echo to err >&2'
sed 's/^/err: /' err

### sbatch-output-patterns
submit -J name -o 'o-%x-%N-%u-%t-%%-%j-%J-%A-%9j' --wrap true
reaches COMPLETED
ls | sed "s/-$id-$id-$id-$(printf %09d "$id")\$/-IDS/"

### sbatch-open-mode
echo before >out
run --open-mode=append --wrap 'echo appended'
run --wrap 'echo truncated'

### sbatch-script-arguments
printf '#!/bin/bash\nprintf "<%%s>" "$SLURM_JOB_NAME" "$@" "${BASH_VERSION:+bash}"\n' >job.sh
run ./job.sh 'a b' -n '$HOME'

### sbatch-standard-input
printf '#!/bin/sh\necho ran; cat\n' >job.sh
run <job.sh
run /dev/stdin <job.sh

### sbatch-directives
cat >job.sh <<'END'
#!/bin/sh
#SBATCH --job "two words" # a comment
# a plain comment

#SBATCH -c2 --mem=300M
##SBATCH -c 5
#SBATCH --time 0-1:30
#SBATCH --comment='first'
#SBATCH --comment=last
true
#SBATCH -c 7
END
submit -H job.sh
squeue -h -j $id -o '%j|%C|%m|%l|%k'
submit -H -J flag -c 3 job.sh
squeue -h -j $id -o '%j|%C|%m|%l|%k'

### sbatch-times
for time in 90 5:00 2:03:00 1-2 1-2:3 0-20:0:0 1000:00:00 0:120; do
  submit -H -t $time --wrap true
  squeue -h -j $id -o "-t $time is %l"
done

### sbatch-sizes
for size in 800 573M 2g 8gb 307MB 1048576K; do
  submit -H --mem $size --wrap true
  squeue -h -j $id -o "mem $size is %m"
done

### sbatch-environment
export KEPT='a b' LINES2=$'x\ny'
line='echo "kept=${KEPT-unset} lines=${LINES2-unset} added=${ADDED-unset}"'
run --wrap "$line; echo \$HOME"
run --export=ALL,ADDED=1 --wrap "$line"

### sbatch-export-some
export KEPT=1 DROPPED=1
line='echo "kept=${KEPT-unset} dropped=${DROPPED-unset} added=${ADDED-unset} job=${SLURM_JOB_NAME-unset}"'
run --export=KEPT,ADDED=2 --wrap "$line"

### sbatch-chdir
mkdir sub
submit -D sub -o out --wrap 'pwd; echo "$SLURM_SUBMIT_DIR"'
reaches COMPLETED
cat sub/out

### sbatch-wait
for status in 0 3; do
  sbatch -W --wrap "exit $status" >/dev/null && echo succeeded || echo "failed with $?"
done

### sbatch-bad-scripts
echo 'echo no interpreter' >plain.sh
: >empty.sh
printf '#!/bin/sh\n#SBATCH --bogus\n' >bogus.sh
printf '#!/bin/sh\n' >good.sh
for script in missing.sh plain.sh empty.sh bogus.sh; do try sbatch $script; done
try sbatch --wrap true good.sh

### sbatch-no-break-space
printf '#!/bin/sh\n#SBATCH\302\240-n 2\n' >pasted.sh
try sbatch pasted.sh

### sbatch-bad-options
for option in --bogus --time=x --mem=x --cpus-per-task=0 --array=a,b --partition=nosuch --dependency=bogus:1 '--mem=1G --mem-per-cpu=1G'; do
  try sbatch $option --wrap true
done

### variables-by-default
run --wrap "$(variables JOB_NAME JOB_NODELIST NODELIST JOB_NUM_NODES NNODES NODEID PROCID LOCALID NTASKS NTASKS_PER_NODE CPUS_PER_TASK \
  CPUS_ON_NODE JOB_CPUS_PER_NODE TASKS_PER_NODE JOB_PARTITION JOB_USER SUBMIT_DIR SUBMIT_HOST ARRAY_JOB_ID ARRAY_TASK_ID RESTART_COUNT)"'
  echo node=$SLURMD_NODENAME; echo $SLURM_JOB_ID; echo $SLURM_JOBID'

### variables-of-tasks
run -N1 -n2 -c2 --mem 1g --wrap "$(variables NTASKS NPROCS CPUS_PER_TASK CPUS_ON_NODE JOB_CPUS_PER_NODE TASKS_PER_NODE MEM_PER_NODE)"

### variables-per-node
run -N1 --ntasks-per-node 3 --mem-per-cpu 100 --wrap "$(variables NTASKS NTASKS_PER_NODE CPUS_ON_NODE MEM_PER_CPU)"

### array-variables
submit --array 2-6:2 --wrap "$(variables ARRAY_TASK_{ID,MIN,MAX,COUNT,STEP})"' echo $SLURM_ARRAY_JOB_ID; echo $SLURM_JOB_ID >>members'
await prints 3 grep -c '' members 2>/dev/null
reaches COMPLETED
cat "slurm-${id}_4.out"
echo "distinct numbers: $(sort -u members | grep -cE '^[0-9]+$')"

### array-list-with-a-failure
submit --array 1,3-4 -o 'part-%a' --wrap 'exit $((SLURM_ARRAY_TASK_ID == 3 ? 5 : 0))'
states() { sacct -X -n -P -j $id -o jobid,state,exitcode | sort; }
ended() { [ "$(states | grep -cE 'COMPLETED|FAILED')" = 3 ]; }
await ended
for index in 1 3 4; do recorded ${id}_$index; done
await prints 5:0 sacct -X -n -P -j ${id}_3 -o exitcode
states
sacct -X -n -P -j ${id}_3 -o jobid,state
sacct -X -n -P -j $id -o jobidraw | sed -E 's/^[0-9]+$/NUMBER/'
ls

### array-brackets
for indexes in '[1-4]' '[1-4]%2' '[1-2],[5-6]'; do
  submit -H --array="$indexes" --wrap true
  squeue -h -j $id -o %i
done

### array-raw-id
submit -J raw --array 1-3 --wrap true
for index in 1 2 3; do recorded ${id}_$index; done
reaches COMPLETED
sacct -X -n -P --name raw -o jobidraw,jobid,state | sed -n "s/^$id|//p"

### array-as-snakemake-submits-it
# Its Slurm plugin splits a rule's jobs into arrays of one name, and looks each up by the array's number.
for indexes in 1-2 3-4; do
  submit --job-name workflow --output "$PWD/%A_%a.log" --export=ALL --comment rule_a -p batch -t 5 --mem 200 --ntasks=1 \
    --cpus-per-task=1 -D "$PWD" --array=$indexes /dev/stdin <<'END'
#!/bin/sh
srun -n1 --cpu-bind=q --cpus-per-task=1 echo "member $SLURM_ARRAY_TASK_ID from $SLURM_ARRAY_TASK_MIN"
[ $SLURM_ARRAY_TASK_ID != 4 ]
END
done
poll() {
  sacct -X --parsable2 --clusters all --noheader --format=JobIdRaw,State --starttime "$(date -d '-2 days' +%FT%H:00)" --endtime now --name workflow
}
ended() { [ "$(poll | grep -cE 'COMPLETED|FAILED')" = 4 ]; }
await ended
await prints '' squeue -h -n workflow
poll | grep -wFf .ids | sort -n
squeue '--format=%i|%T' --states=all --noheader --name workflow | sort -n
grep -h member ./*.log | sort
await prints s1 sacct -j ${id}_4 -n -X -P -o nodelist
sacct -j ${id}_4.0 --format=Reason --noheader >/dev/null

### array-waiting
submit -H --array 0-9%2 -J parts --wrap true
reaches PENDING
squeue -j $id
squeue -h -r -j $id -o '%i %K %t'
sacct -o JobID,State,NodeList --parsable2 -j $id

### array-throttle-and-cancel
submit --array 1-5%2 --wrap 'sleep 600'
await prints $'R\nR' squeue -h -j $id -t R -o %t
squeue -h -j $id -o '%i %t' | sort
scancel ${id}_1
await prints R squeue -h -j ${id}_3 -o %t
scancel $id
await prints '' squeue -h -j $id

### dependency-afterok
submit -H --wrap 'echo first >>order'
first=$id
submit -d afterok:$first --wrap 'echo second >>order'
await prints 'PD (Dependency)' squeue -h -j $id -o '%t %R'
scontrol release $first
reaches COMPLETED
cat order

### dependency-on-failure
submit --wrap 'exit 1'
failing=$id
run -d afternotok:$failing --wrap 'echo after a failure'
run -d afterany:$failing --wrap 'echo after any end'

### squeue-default
submit -J a-rather-long-name --wrap 'sleep 600'
reaches RUNNING
squeue -j $id | shape
squeue -h --format '%i %t %M' -j $id | shape
scancel $id

### squeue-held
submit -H -t 30 --wrap true
squeue -j $id
squeue -l -j $id | tail -n +2
squeue -j $id -o '%i|%j|%t|%T|%M|%l|%L|%D|%C|%N|%R|%r|%P|%u|%k|%Z|%V|%S' | shape

### squeue-widths
submit -H -J abcdef --wrap true
squeue -j $id -o '%12i|%3j|%.3j|%.10j|%10T|'
squeue -j $id -O jobid,state:12,name

### squeue-selection
submit -H -J selected --wrap true
squeue --noheader --format='%i %t' --job "$id"
squeue --format='%i|%T' --states=all --noheader --name selected
squeue --noheader -o '%i %t' -t all -p batch -u nobody -n selected
echo "running: $(squeue -h -t running -n selected)"
echo "of root: $(squeue -h -u root -n selected)"

### squeue-ended
submit -J ended --wrap 'exit 2'
reaches FAILED
await prints '' squeue -h -n ended
try squeue -j $id
squeue -h -t all -n ended -o '%i %t %T'

### squeue-errors
try squeue -j 9999999
try squeue -h -j 9999999,9999998
try squeue -j x
try squeue -t bogus
try squeue --bogus

### sacct-formats
submit -J a-rather-long-name -c 2 --wrap 'exit 3'
reaches FAILED
recorded
await prints 3:0 sacct -X -n -P -j $id -o exitcode
sacct -X -j $id | cut -c1-35,47- # without the account
sacct -X -b -j $id
sacct -X --noheader --format=jobid,state%20 --job "$id"
sacct -X -n -j $id --format JobIDRaw,State,ExitCode -P -S 1970-01-01
sacct -X -p -j $id -o jobid,STATE
sacct -X -n -j $id -o nodelist%-20

### sacct-fields
submit -J fields -t 30 --mem 200M --wrap true
reaches COMPLETED
recorded
sacct -X -P -j $id -o JobID,JobName,User,Partition,AllocCPUS,NNodes,NodeList,ReqMem,Timelimit,Elapsed,Submit,Start,End,ExitCode | shape
sacct -X --parsable2 --clusters all --noheader --format=JobIdRaw,State --starttime "$(date -d '-1 day' +%FT%H:00)" --endtime now --name fields

### sacct-killed
submit --wrap 'kill -9 $$'
reaches FAILED
recorded
await prints 0:9 sacct -X -n -P -j $id -o exitcode
sacct -X -n -P -j $id -o jobid,state,exitcode

### sacct-max-rss
# The job writes 150 MiB through the page cache, and then holds 40 MiB while its pipe is full.
submit --mem 500 --acctg-freq 1 --wrap 'head -c 150M /dev/zero >file; dd if=/dev/zero bs=40M count=1 | sleep 4; rm file'
reaches COMPLETED
max_rss() { sacct -n -P --noconvert -j $id -o maxrss | grep '[1-9]'; }
await max_rss >rss
mib=$(numfmt --from=iec --to-unit=1Mi <rss)
if ((mib >= 40 && mib < 120)); then echo 'without the page cache'; else echo "MiB: $mib"; fi

### sacct-errors
try sacct -j 9999999
try sacct -j x
try sacct -o bogus

### scancel-running
submit --wrap 'trap "echo terminated >trapped; exit" TERM; touch started; while :; do sleep 1; done'
await test -e started
try scancel $id
reaches CANCELLED
recorded
sacct -X -n -P -j $id -o jobid,state,nodelist | sed -E 's/ by [0-9]+//'
await test -s trapped
try scancel $id

### scancel-waiting
submit -H -J by-name --wrap true
submit -H -J by-name --wrap true
scancel -n by-name
reaches CANCELLED
recorded
squeue -h -t all -n by-name -o '%i %t' | sort -n
sacct -X -n -P -j $id -o jobid,exitcode,nodelist

### scancel-signal-script
submit -o out --wrap 'trap "echo got USR1; exit 0" USR1; touch started; while :; do sleep 0.2; done'
await test -e started
scancel --batch --signal USR1 $id
reaches COMPLETED
cat out

### scancel-signal-step
echo 'trap "echo got USR2; exit 0" USR2; touch started; while :; do sleep 0.2 & wait; done' >step.sh
submit -o out --wrap 'srun sh step.sh; echo the script goes on'
await test -e started
scancel $id --signal USR2
reaches COMPLETED
grep -v 'User defined' out

### scancel-errors
try scancel
try scancel 9999999
try scancel x
try scancel --signal BOGUS 9999999

### scontrol-show-job
submit -J shown -t 30 -c 2 -o out --wrap 'exit 3'
reaches FAILED
await prints F squeue -h -t all -j $id -o %t
scontrol show job $id | keys JobName UserId JobState ExitCode TimeLimit Partition NodeList NumNodes NumCPUs WorkDir StdOut StdErr Restarts
scontrol show jobid -dd $id | sed -n "1s/=$id /=ID /p"
echo "last line: <$(scontrol show job $id | tail -n 1)>, lines with -o: $(scontrol -o show job $id | wc -l)"

### scontrol-hold-update-release
submit -H -t 5 --wrap true
scontrol update jobid=$id timelimit=10
squeue -h -j $id -o '%i %l %r'
scontrol release $id
reaches COMPLETED

### scontrol-requeue
submit --wrap 'touch started; sleep 600'
await test -e started
try scontrol requeuehold $id
await prints PD squeue -h -j $id -o %t
scancel $id
rm started
submit --no-requeue --wrap 'touch started; sleep 600'
await test -e started
try scontrol requeue $id
scancel $id

### scontrol-hosts-and-config
scontrol show hostnames 'a[01-03,7],b'
scontrol show hostname s1,s2
SLURM_NODELIST='n[9-10]' SLURM_JOB_NODELIST='n[9-10]' scontrol show hostnames
scontrol show config | grep -E '^(MinJobAge|MaxArraySize|SchedulerTimeSlice) ' | sed -E 's/[0-9]+/N/' | sort

### scontrol-errors
try scontrol show job 9999999
try scontrol requeue 9999999
try scontrol bogus

### sinfo
busy() { sed -E 's/ (idle|  ?mix|alloc|comp) / STATE /; s/ +STATE/ STATE/'; }
sinfo | busy
sinfo -o %P
sinfo -a -o '%P %G %l %p %c %m'
sinfo -h -N -o '%N %c %m'
sinfo -R

### sacctmgr
try sacctmgr -n -s list user nosuchuser format=account%20

### sshare
try sshare -U --format Account%256 --noheader

### srun-ranks
run -N1 -n3 --wrap "srun sh -c '$(variables PROCID LOCALID NODEID NTASKS)' | sort; srun -n2 -l echo labelled | sort | sed 's/^/rank /'"

### srun-status
run -n2 --wrap 'exec 2>/dev/null
  srun sh -c "exit \$((SLURM_PROCID * 4))"; echo highest $?
  srun -n9 true; echo too many $?
  srun -n1 nosuch; echo missing $?'

### srun-output-and-input
run -n2 --wrap 'srun --unbuffered --output o-%t --error e-%t sh -c "echo out \$SLURM_PROCID; echo err >&2"
  echo piped | srun -n1 --cpu-bind=q cat 2>/dev/null
  mkdir sub; cd sub; LATER=set srun -n1 sh -c "pwd; echo \$LATER"'
grep '' o-* e-*

### srun-outside-a-job
try srun sh -c 'echo "$PWD $SLURM_NTASKS"'
srun sh -c 'exit 5' 2>/dev/null || echo "failed with $?"
srun -n2 -l echo labelled 2>/dev/null | sort | sed 's/^/rank /'

### commands-inside-a-job
run --wrap 'squeue -h -j $SLURM_JOB_ID -o "%i %t"; scontrol show hostnames "$SLURM_JOB_NODELIST"
  sbatch -W -o inner --wrap "echo nested" >/dev/null; cat inner'

### surroundings
# All that this case filters out is in the table under "The job environment" in docs/slurm.md.
cat >facts <<'END'
#!/bin/bash
added='_?MEROS_.*|MESOS_.*|OMP_NUM_THREADS|LOGNAME|SHELL'
changed='PATH|TMPDIR|OLDPWD|SHLVL|SLURM_MEM_PER_CPU'
missing='SRUN_DEBUG|SLURM_(CONF|DISTRIBUTION|JOB_QOS|LAUNCH_NODE_IPADDR|NODE_ALIASES|PRIO_PROCESS|SRUN_COMM_.*|STEP_LAUNCHER_PORT)'
missing+='|SLURM_(TASK_PID|TOPOLOGY_.*|UMASK|WORKING_CLUSTER|.*_PACK_GROUP_0)'
[ $1 != alone ] || missing+='|SLURMD_NODENAME|SLURM_(JOB.*|STEP.*|GTIDS|NODELIST|TASKS_PER_NODE)'
echo "in $1"
env -0 | tr '\n\0' ' \n' | grep -vE "^($added|$changed|$missing)=" | sed -E 's/^(SLURM_JOB_?ID)=.*/\1/' | sort
grep -vE 'resident set|file locks|open files|processes|locked memory' /proc/self/limits
id
umask
grep -E '^Sig(Blk|Ign)' /proc/self/status
echo open files: $(ls /proc/self/fd), input: $(stat -L -c %F /dev/stdin)
END
mkdir rate=1
install facts rate=1/facts
module() { echo "loaded '$2' \${x} \\"; }
export -f module
ulimit -S -s 30000 -c 100
umask 027
trap '' HUP
run facts script
printf '#!/bin/bash\numask 077; srun rate=1/facts step\n' >job
run job
env a.b='1 2' srun rate=1/facts alone

### limits-of-the-submitter
ulimit -S -s unlimited -c 100
limits='echo stack $(ulimit -s), core $(ulimit -c)'
run --wrap "$limits; ulimit -S -s 8192; srun sh -c '$limits'"
srun sh -c "$limits"
ulimit -S -s 30000
run --propagate=CORE --wrap '[ $(ulimit -s) = 30000 ] || echo only core $(ulimit -c)'
