"""The lab's shell and tools give the same output and exit status as bash and the real tools, or refuse with a one-line
error.
"""

import os
import shutil
import subprocess

import pytest

from pyovn.lab import load
from pyovn.lab.unix.shell.builtins import BUILTINS
from pyovn.lab.unix.system.programs import host_shell

pytestmark = pytest.mark.ci_only

ALIKE = r"""
set -e; false; echo reached
set -e; false || echo a; false && echo b; ! true; if false; then :; fi; while false; do :; done; echo reached
set -e; true && false; echo reached
set -e; f() { false; echo in; }; f || echo no; f; echo reached
set -e; f() { false && :; }; f; echo reached
set -e; { false && :; }; (false; echo in); echo reached
set -e; x=$(false; echo in); echo $x; x=$(false); echo reached
set -e; false | true; echo a; true | false; echo reached
set -e; for ((i=0; i<2; i++)); do echo $i; done; false & set +e; false; echo reached
set -euo pipefail; false | cat; echo reached
set -o pipefail; (exit 3) | (exit 4) | cat; echo $?; set +o pipefail; false | cat; echo $?
(set -e); false; echo a; set -e; sh -c 'false; echo b'; bash -ec 'false; echo c' || echo d
x=017; y=0x1f; z=-010; echo $((010)) $((0)) $((x)) $((y + z))
set -x; echo a 'b c'
a=(x y z); echo ${a[-1]} ${a:-none}; a[-1]=q; a=p; echo ${a[@]}; unset 'a[-2]'; a+=(w); echo ${a[@]} ${!a[@]}
a=(x y z); unset 'a[0]'; i=1; echo ${a[i]} ${a[i+1]}; b[2]=c; b[0]=a; echo ${b[@]}
a=x; echo ${a[0]} ${#a[@]}; a+=(y); echo ${a[@]}; IFS=,; echo "${a[*]}"
declare -A m; m[0]=a; m[key]=b; m[-1]=c; echo ${m[key]} ${m[-1]} ${#m[@]}; unset m; m=(x y); echo ${m[-1]}
a=('x y' z); set -- 'a b' c; for w in "p${a[@]}" "x$@y"; do echo "[$w]"; done; v="$@"; echo "$v"
s=hello; echo ${s: -2} "[${s: -9}]"; case b in [^a]) echo other;; esac; echo text >f; echo $(< f)
set -f; touch a; echo *; set +f; echo *
set a b c; shift 2; echo $# $1; shift 2; echo $? $1; set --; echo $#
set -u; echo ${x:-none} "$@"; x=; echo "[$x]"
x=1; f() { local x=2 y; g; echo "$x[$y]"; }; g() { x=3; }; y=9; f; echo $x $y
f() { local a=(1 '2 3') b=$1; declare c=1; declare -g d=2; echo "${a[1]} $b"; }; f 'x  y'; echo "[${a[@]}$b$c$d]"
f() { local n=$1; [ $n = 0 ] || f $((n-1)); echo $n; }; f 2
local x=1 2>/dev/null; echo $?
v='a b'; export w=$v; declare -x z=1; hidden=1; sh -c 'echo "$w$z[$hidden]"'
readonly r=1 a=(x y); echo $r ${a[1]}
a=(1 2); f() { :; }; f=1; unset a; unset -v f; f; echo "[${a[@]}$f]"
(f() { echo in; }; export y=1); y=2; sh -c 'echo "[$y]"'; type f >/dev/null 2>&1 || echo none
env ZZ=1 true; echo "[$ZZ]"; env ZZ=2 sh -c 'echo $ZZ'; export A=1; env -u A sh -c 'echo "[$A]"'; env -i B=2 env
echo a,b | { IFS=, read p q; echo "$p-$q"; }
echo ' a  b  c ' | { read p q; echo "[$p][$q]"; }; echo ' a ' | { IFS= read -r p; echo "[$p]"; }; echo ' a ' | { read; echo "[$REPLY]"; }
echo 'a,,c,' | { IFS=, read -ra f; echo ${#f[@]} "${f[2]}"; }; printf x | { read p; echo $? $p; }
IFS=:; v='a::b c:'; for w in $v; do echo "[$w]"; done; set 1 2; echo "$*"
v=' a  b '; for w in x${v}y "$v" $none; do echo "[$w]"; done
for i in 1 2; do for j in 1 2; do echo $i$j; break 2; done; done
for i in 1 2; do for j in 1 2; do echo $i$j; continue 2; done; echo no; done; for i in 1; do break 5; done; echo end
(trap 'echo bye $?' EXIT INT; false); (trap 'echo no' EXIT; trap - EXIT); sh -ec 'trap "echo clean" 0; false; echo no'
echo 'echo $1; return 3; echo no' > f; set x; . ./f y; echo $? $1
printf '#!/bin/sh -e\nfalse\necho no\n' > f; chmod +x f; ./f; echo $?
(exec echo a; echo b); echo() { :; }; command echo c
mkdir d; cd d; basename $PWD; cd - >/dev/null; ls
[ ab = 'a*' ]; echo $?; [[ ab == a* ]]; echo $?; [[ ab == "a*" ]]; echo $?; [[ -z $none && $none == "" ]]; echo $?
[ -v none ]; echo $?; [ \( a = b -o a = a \) -a a = b ]; echo $?
echo {08..10} {3..1}
printf a,b | xargs -d, -n1 echo; echo '"a  b" c' | xargs -n1 echo; : | xargs echo x; : | xargs -r echo y
printf 'a b\nc d\n' | xargs -L1 echo; printf 'a b\nc\n' | xargs -I{} echo '<{}>'; printf 'a b\0c\0' | xargs -0 -n1 echo
timeout 0.01 sleep 60; echo $?; timeout 60 true; echo $?
printf 'b 10\na 9\nB 9\nb 10\n' > f; sort f; sort -f f; sort -u f; sort -k2,2n -k1,1r f; sort -s -k2,2 f; sort -unk2 f; sort -r f
printf 'x:1.10\ny:1.9\n' | sort -t: -k2V; printf 'a\nA\nb\n' | uniq -ic; printf 'a\na\nb\n' | uniq -d; printf 'a\na\nb\n' | uniq -u
seq 5 > f; tail -c 4 f; tail -n +4 f; head -n -3 f; head -c 3 f; tail -2 f; head -1 f f; head -qn1 f f
seq -w 9 10; seq 2 1; seq -s, 3; printf 'a\n\nb\n' | nl; dirname /a a/b/; basename a/b.c .c
printf '%c %b \101\x42 %5.1f %03d\n' xy 'a\tb' 1.5 7; echo -e 'a\tb\x41'
echo ab > f; echo c > g; grep -H a f; grep -c a f g; grep -lv a f g; grep -on b f; grep -c x f g
echo a > f; sed -i.old s/a/b/ f; cat f f.old; awk -v 's=a\tb' 'BEGIN { print s }'
mkdir -p d/e; touch d/.h; ls d; ls -A d; ls -d d; rmdir d 2>/dev/null || rmdir d/e; rm -r d; chmod +x none 2>/dev/null; echo $?
""".strip().splitlines()  # noqa: E501

REFUSED = r"""
set -v
set -o posix
set
bash -n f
trap : ERR
declare -i n=1+1
export -n A
read -n 1 a
alias a=b
shopt -s nullglob
umask 077
ulimit -n 9
exec > f
echo 3> f
echo >&3
echo $RANDOM
echo ${PIPESTATUS[0]}
echo {a..c}
echo ${HOME/#a/b}
readonly r=1; r=2
set -u; echo $none
[ -x f ]
sudo -u nobody true
su nobody
xargs -t
kill -STOP 1
pkill ovn-controller
ls -l
cat -n
ln -s a b
sort -h
sort -k1.2
column
sed -z p
sed -n 'n;p'
printf %q a
a=(x y); echo ${a[-3]}
a=(x y); echo ${a[@]:1}
case a in [[:alpha:]]) echo letter;; esac
echo "x"{a,b}
echo {a,b{c,d}}
echo $'\x41'
echo $"text"
echo $[1+2]
echo ~root
echo $UID
grep -r a
grep -P 'a\Kb'
date +%F
hostname other
ethtool ens3
apt-get remove ovn-host
dpkg -i x.deb
systemctl reboot
systemctl --user start ovn-host
sysctl -w net.ipv6.conf.all.disable_ipv6=1
ping -Q 184 192.168.0.1
ping -I 192.0.2.9 127.0.0.1
nc -x proxy 127.0.0.1 1
nc -s 192.0.2.9 127.0.0.1 1
curl --retry 3 127.0.0.1
curl -w '%{time_total}' 127.0.0.1
wget -c 127.0.0.1
dhclient -sf script
dig -p 54 a
dig +tcp a
host -a a
nslookup -type=mx a
traceroute -s 127.0.0.1 127.0.0.1
tcpdump -s 60
tcpdump -q
iperf3 -c 127.0.0.1 -b 1M
ss -t state established
route -6
tc qdisc add dev ens3 parent 1:1 netem delay 1ms
tc qdisc add dev ens3 root netem limit 1
ip -d link
ip link set ens3 arp off
ip link add b type bridge vlan_filtering 1
ip link show type veth
ip address add 10.9.0.1 peer 10.9.0.2 dev ens3
ip address add 10.9.0.1/24 dev ens3 noprefixroute
ip route add 10.9.0.0/24 dev ens3 mtu 1300
ip route add 10.9.0.0/24 dev ens3 src 10.9.0.1
ip route get 10.9.0.1 from 10.9.0.2
ip neighbor get 10.9.0.1 dev ens3
ovn-ctl --db-nb-cluster-local-addr=10.9.0.1 start_northd
ovn-ctl stop_ovsdb
ovn-northd --unixctl=/tmp/northd.ctl
ovsdb-server --remote=ptcp:6640
ovs-ctl --delete-bridges start
""".strip().splitlines()


@pytest.mark.essential(step=5)
@pytest.mark.skipif(not shutil.which("bash"), reason="needs bash")
@pytest.mark.parametrize("line", ALIKE)
def test_output_equals_that_of_bash(line, tmp_path):
    environment = {"PATH": os.defpath, "LC_ALL": "C"}
    real = subprocess.run(["bash", "-c", line], cwd=tmp_path, env=environment, input="", capture_output=True, text=True)
    ours = host_shell("host", (clock := [0.0]).append, lambda: sum(clock)).run(line)
    assert (ours.out, ours.err, ours.status) == (real.stdout, real.stderr, real.returncode)


@pytest.mark.parametrize("line", REFUSED)
def test_unsupported_syntax_gets_one_error_line(line):
    outcome = load("hosts = 1").sh("node1", line)
    assert (outcome.out, outcome.err.count("\n"), bool(outcome.status)) == ("", 1, True), outcome


def test_every_builtin_refuses_an_unknown_option():
    without_options = {".", ":", "[", "[[", "break", "clear", "continue", "false", "help", "let", "test", "true"}
    shell = load("hosts = 1").nodes["node1"].shell
    assert [name for name in BUILTINS.keys() - without_options if not shell.run(f"{name} --bananas x").err] == []


def test_set_e_persists_across_lines_until_the_shell_exits():
    net = load("hosts = 1")
    assert [net.sh("node1", line).out for line in ("set -e", "false; echo a", "false; echo b")] == ["", "", "b\n"]


@pytest.fixture
def net():
    made = load('[switch.s]\nsubnet = "10.0.1.0/24"\nvms = ["a", "b"]')
    made.must("a", "ip address add 10.0.1.9/24 dev a")
    return made


@pytest.mark.parametrize(
    ("line", "match"),
    [
        ("nc -z -w1 -p 443 10.0.1.3 22", "tcp.src == 443"),
        ("nc -z -w1 -s 10.0.1.9 10.0.1.3 22", "tcp && ip4.src == 10.0.1.9"),
        ("nc -uz -p 53 -s 10.0.1.9 10.0.1.3 9", "udp.src == 53 && ip4.src == 10.0.1.9"),
        ("ping -c1 -I 10.0.1.9 10.0.1.3", "icmp4.type == 0 && ip4.dst == 10.0.1.9"),
        ("arping -c1 -s 10.0.1.9 10.0.1.3", "arp.op == 1 && arp.spa == 10.0.1.9"),
        ("arping -A -c1 10.0.1.9", "arp.op == 2"),
    ],
)
def test_source_address_and_port_options_of_network_tools_apply_to_the_packets(net, line, match):
    with net.vms["a"].capture(match) as frames:
        net.sh("a", line)
    assert len(frames) == 1


@pytest.mark.parametrize(
    "server", ["nc -lk 10.0.1.9 80", "nc -lk -s 10.0.1.9 -p 80", "python3 -m http.server -b 10.0.1.9 80"]
)
def test_server_bound_to_one_address_accepts_no_connections_on_another(net, server):
    net.must("a", f"{server} &")
    assert [net.sh("b", f"nc -z {address} 80").status for address in ("10.0.1.9", "10.0.1.2")] == [0, 1]
    assert "10.0.1.9:80" in net.must("a", "ss -ltn")


def test_curl_sends_the_given_method_and_headers(net):
    net.must("a", "nc -l 80 > got &")
    assert net.sh("b", "curl -s -m1 -w '%{http_code}' -X PUT -H 'Host: shop' -A test -d a=1 10.0.1.2").out == "000"
    request = net.must("a", "kill %1; cat got").split("\r\n")
    assert request[:3] + request[-1:] == ["PUT / HTTP/1.0", "Host: shop", "User-Agent: test", "a=1"]


def test_ip_route_flush_and_ip_address_show_apply_their_filters(net):
    routes = "ip route add 10.8.0.0/16 via 10.0.1.3; ip route add 10.9.0.0/16 via 10.0.1.3; ip route flush cache"
    assert net.must("a", f"{routes}; ip route flush 10.8.0.0/16; ip route | grep -o '10.[89].0.0'") == "10.9.0.0\n"
    assert net.must("a", "ip -o address show scope link | grep -o 'inet6*'") == "inet6\n"


def test_systemctl_reports_service_states(net):
    lines = (
        "systemctl mask --now ovn-host; systemctl is-enabled ovn-host; systemctl -q is-active ovn-host "
        "|| systemctl start ovn-host"
    )
    outcome = net.sh("node1", lines)
    assert (outcome.out, outcome.status, "is masked" in outcome.err) == ("masked\n", 1, True)
