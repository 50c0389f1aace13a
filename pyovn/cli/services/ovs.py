"""The command lines of Open vSwitch's daemons: ovsdb-server, ovs-vswitchd and ovs-monitor-ipsec."""

from __future__ import annotations

from dataclasses import replace

from pyovn.cli.services.daemon import Daemon, File
from pyovn.cli.services.settings import Folders, Settings


def _daemon(name: str, settings: Settings, folders: Folders, *arguments: str) -> Daemon:
    log = f"{folders.logs}/{name}.log"
    pidfile = f"{folders.run}/{name}.pid"
    command = [name, *arguments, "-vconsole:emer", "-vsyslog:err", "-vfile:info", *settings.rotation()]
    if settings["ovs-user"]:
        command.append(f"--user={settings['ovs-user']}")
    command += [
        *settings[f"{name}-options"].split(),
        "--no-chdir",
        f"--log-file={log}",
        f"--pidfile={pidfile}",
        "--detach",
    ]
    if settings.is_monitored:
        command.append("--monitor")
    priority = settings[f"{name}-priority"]
    user = settings["ovs-user"]
    umask = settings[f"{name}-umask"]
    return Daemon(
        name, tuple(command), pidfile, log, priority=priority, user=user, umask=umask, oom_score=settings["oom-score"]
    )


def server(settings: Settings, folders: Folders) -> Daemon:
    """The ovsdb-server of the host's Open_vSwitch database."""
    sources = ("private-key=db:Open_vSwitch,SSL,private_key", "certificate=db:Open_vSwitch,SSL,certificate")
    remotes = (f"--remote=punix:{settings['db-sock']}", "--remote=db:Open_vSwitch,Open_vSwitch,manager_options")
    extra = [name if name.startswith("/") else f"{folders.databases}/{name}" for name in settings["extra-dbs"].split()]
    tls = (*(f"--{source}" for source in sources), "--bootstrap-ca-cert=db:Open_vSwitch,SSL,ca_cert")
    found = _daemon("ovsdb-server", settings, folders, settings["db-file"], *extra, *remotes, *tls)
    init = ("ovs-vsctl", "--no-wait", f"--db=unix:{settings['db-sock']}", "init")
    return replace(found, file=File(settings["db-file"], settings["db-schema"]), init=init)


def ipsec_monitor(settings: Settings, folders: Folders) -> Daemon:
    """The daemon that configures IPsec; it needs root."""
    arguments = (f"unix:{settings['db-sock']}", f"--ike-daemon={settings['ike-daemon']}")
    own = {"ovs-user": "", "ovs-monitor-ipsec-priority": "", "ovs-monitor-ipsec-umask": ""}
    return _daemon("ovs-monitor-ipsec", Settings({**settings.options, **own}), folders, *arguments)


def switch(settings: Settings, folders: Folders) -> Daemon:
    unconfined = () if settings.is_on("self-confinement") else ("--no-self-confinement",)
    return _daemon("ovs-vswitchd", settings, folders, f"unix:{settings['db-sock']}", *unconfined)
