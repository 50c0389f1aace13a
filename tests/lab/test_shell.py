"""The lab's shell parses and runs command lines as sh(1) does."""

from __future__ import annotations

import pytest

from pyovn.lab import Network
from pyovn.lab.unix.shell.parser import parse
from pyovn.lab.unix.shell.tokens import Incomplete
from tests.lab.host_shell import host_shell

PRINTED = [
    ('a=(x "y z"); a+=(w); i=1; echo ${a[i]} ${#a[@]}; for e in "${a[@]}"; do echo $e; done', "y z 3\nx\ny z\nw\n"),
    ("declare -A ip=([a]=1); ip[b]=2; k=b; echo ${ip[$k]} ${!ip[@]}", "2 a b\n"),
    ("n=1; ((n++)); let n*=3; for ((i=0; i<2; i++)); do n=$((n+i)); done; ((n > 6)) && echo $n", "7\n"),
    ("seq 3 | grep -e 1 -e 3", "1\n3\n"),
    (
        """echo '{"a":[{"n":1},{"n":2}]}' | jq -c '.a | map(.n + 1), length, (.[] | select(.n > 1)), .[5].n'""",
        '[2,3]\n2\n{"n":2}\nnull\n',
    ),
    ("echo a  'b  c' \"d  e\"  # a comment", "a b  c d  e\n"),
    ("name=net0; echo $name ${name}x '$name' \"$name\" $nothing.", "net0 net0x $name net0 .\n"),
    ("echo $(echo a; echo b) `echo c` \"$(echo 'd  e')\"", "a b c d  e\n"),
    ("x='a  b'; echo $x \"$x\"", "a b a  b\n"),
    ("x=$(echo a=b); echo $x", "a=b\n"),
    ("mac='[\"c0:ff\"]'; echo external_ids:{a=b,c=d} $mac", 'external_ids:{a=b,c=d} ["c0:ff"]\n'),
    ("echo vm{1..3} {a,b}{1,2}", "vm1 vm2 vm3 a1 a2 b1 b2\n"),
    ("false; echo $?; false && echo no || echo yes", "1\nyes\n"),
    ("echo a \\\n  b", "a b\n"),
    ("for n in 1 2 3; do if [ $n = 2 ]; then continue; fi; echo $n; done", "1\n3\n"),
    ("n=0; while [ $n -lt 3 ]; do n=$((n+1)); done; echo $n", "3\n"),
    ("printf 'a 1\\nb 2\\n' | while read name number; do echo $number$name; done", "1a\n2b\n"),
    ("case eth0 in en*) echo no;; eth?|wlan?) echo yes;; esac", "yes\n"),
    ("greet() { echo hello $1; }; greet you", "hello you\n"),
    (
        "host=node1.lab; echo ${host%%.*} ${host#*.} ${#host} ${host/node/vm} ${none:-other}",
        "node1 lab 9 vm1.lab other\n",
    ),
    ('name=vm1; cat <<END\n  $name $(echo x) "q"\nEND\necho after', '  vm1 x "q"\nafter\n'),
    ("cat <<'END'\n$name\nEND", "$name\n"),
    ("cat <<< word", "word\n"),
    ("echo a > /tmp/f; echo b >> /tmp/f; cat < /tmp/f | sort -r; cat /nowhere 2> /dev/null", "b\na\n"),
    ('{ echo a; echo b; } | wc -l; (x=1; cd /tmp); echo "$x"; pwd', "2\n\n/root\n"),
    ("echo one two | xargs -n1 echo; seq 2 | xargs -I{} echo p{}", "one\ntwo\np1\np2\n"),
    ("sudo -u root echo a; env X=1 bash -c 'echo $X'; timeout 5 echo b", "a\n1\nb\n"),
    ("echo a | cat - | tr a-c x; [[ ab == a* && 2 -gt 1 ]] && echo yes", "x\nyes\n"),
]


@pytest.mark.parametrize(("line", "printed"), PRINTED)
def test_shell_command_lines_print_the_expected_output(line: str, printed: str) -> None:
    shell = Network().machine("host").shell
    assert (shell.run(line).out, shell.run("true").status) == (printed, 0)


FAILING = [
    ("echo 'a", 2, "sh: a quote (') is open"),
    ("echo a; fi", 2, "sh: syntax error near 'fi'"),
    ("fortune -s", 127, "sh: fortune: command not found; `help` lists the programs of the lab"),
    ("slep 1", 127, "sh: slep: command not found; did you mean sleep? `help` lists the programs of the lab"),
    ("echo a > /nowhere/b", 1, "sh: /nowhere/b: No such file or directory"),
    ("while true; do :; done", 1, "sh: stopped: it ran 10000 commands and did not end"),
    ("f() { f; }; f", 1, "sh: stopped: commands call each other without end"),
    (":() { : | : & }; :", 1, "sh: stopped: commands call each other without end"),
    ("echo {1..100}{1..100}{1..100}", 1, "sh: stopped: {1..100}{1..100}{1..100} stands for more than 10000 words"),
    ("x=aaaaaaaa; while true; do x=$x$x; done", 1, "sh: stopped: its words have more than 1000000 characters"),
    ("awk 'BEGIN { while (1) n++ }'", 1, "awk: stopped: it took 2000000 steps and did not end"),
]


@pytest.mark.parametrize(("line", "status", "message"), FAILING)
def test_failing_command_line_prints_one_error_and_sets_the_exit_status(line: str, status: int, message: str) -> None:
    outcome = Network().machine("host").shell.run(line)
    assert (outcome.status, outcome.err, outcome.out) == (status, f"{message}\n", "")


@pytest.mark.parametrize(
    "text",
    [
        "echo 'a",
        'x="$(echo a',
        "echo a \\",
        "cat <<END\na",
        "for i in 1 2; do",
        "if true; then echo",
        "a &&",
        "a |",
        "f() {",
    ],
)
def test_incomplete_input_asks_for_more_lines(text: str) -> None:
    with pytest.raises(Incomplete):
        parse(text)


def test_programs_see_exported_variables() -> None:
    shell = host_shell()
    shell.run("A=1; export B=2; C=3")
    assert shell.environment == {"B": "2"}


def test_a_shell_in_a_namespace_stays_until_exit() -> None:
    net = Network()
    net.node("n1", "192.168.0.1", central=True)
    net.must(
        "n1",
        "ip netns add vm1; ovs-vsctl add-br br-int; ovs-vsctl add-port br-int vm1 -- set interface vm1 type=internal",
    )
    net.must("n1", "ip link set vm1 netns vm1")
    net.must("n1", "ip netns exec vm1 bash")
    assert "vm1" in net.must("n1", "ip addr")
    net.sh("n1", "exit")
    assert "vm1" not in net.must("n1", "ip addr")
