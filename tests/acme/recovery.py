"""Admin access and the CA survive any host, and no server's files give either."""

from __future__ import annotations

import contextlib
import shutil
import ssl
from pathlib import Path

import network
from acme_ca import AcmeCa
from lifetimes import renewed
from network import DAY, DOMAIN, URL, expiry, shell
from servers import Cluster, Server, acme_options, connect, pem_blocks

from testkit import wait_for
from testkit.checks import expect, report

WRONG_KEY = "backup key"


def recover() -> None:
    """`admin recover` needs one server's files and the current backup key."""
    cluster = Cluster(*acme_options(AcmeCa()))
    cluster.grow(2, 3)
    s1, s2, s3 = cluster.servers
    expect_no_admin_keys(cluster)
    stranger = Cluster("--url", URL, "--behind-proxy", first=Server(9))
    stranger.admin.kill()
    s2.fails(WRONG_KEY, *s2.recover_command(stranger.key))
    s1.fails(WRONG_KEY, "cluster", "invite", "s4", "--identity", stranger.key)
    expect("a wrong backup key writes nothing, and invites nobody", s2.admin.exists(), False)
    shutil.rmtree(s1.admin)
    for server in cluster.servers:
        server.recover_admin(cluster.key)
        server.run("cluster", "verify")
        expect(f"admin recover works on {server.name}, and saves no CA key", (server.admin / "ca.key").exists(), False)

    old_key = Path(shutil.copy(cluster.key, "old-key"))
    s1.fails(WRONG_KEY, "backup", "set", "--new-key", "--identity", stranger.key)
    cluster.key.write_text(s1.run_json("backup", "set", "--new-key", "--identity", old_key)["backup_key"])
    # Each server rewrites its copy shortly after the change.
    wait_for(
        lambda: all(one.attempt(*one.recover_command(old_key)).returncode for one in cluster.servers), "new copies"
    )
    for server in cluster.servers:
        server.fails(WRONG_KEY, *server.recover_command(old_key))
        server.recover_admin(cluster.key)
    expect("after backup set --new-key, only the new key works", cluster.doctor("ca_recovery")["status"], "ok")

    s1.kill()
    s2.kill()
    for state in ("without a quorum", "on a stopped server"):
        shutil.rmtree(s3.admin)
        s3.recover_admin(cluster.key)
        s3.kill()
        expect(f"admin recover works {state}", (s3.admin / "client.toml").exists(), True)
    shutil.rmtree(s1.folder)
    s2.launch()
    s3.start()
    cluster.admin, cluster.servers = s3, [s2, s3]
    cluster.grow(4, replace="s1")
    s3.run("cluster", "verify")
    report("the recovered admin replaces the first host")


def expect_no_admin_keys(cluster: Cluster) -> None:
    """Signs an admin certificate with each private key on the hosts, in the name of the CA and of the key's owner."""
    content = ""
    for file in (file for server in cluster.servers for file in server.folder.rglob("*")):
        # Servers rename files meanwhile.
        with contextlib.suppress(FileNotFoundError, IsADirectoryError):
            content += file.read_text("latin-1")
    keys = set(pem_blocks("PRIVATE KEY", content))
    owners = {network.public_key(pem): pem for pem in set(pem_blocks("CERTIFICATE", content))}
    assert len(keys) > len(cluster.servers), "each server and the admin have a key"
    for key in keys:
        for server in cluster.servers:
            for owner in (None, owners[shell("openssl pkey -pubout", key)]):
                assert not accepts_admin(server, key, owner), f"{server.name} accepts a certificate signed with {key}"
    report(f"admin certificates signed with any of the {len(keys)} keys on the hosts are rejected by each server")


def accepts_admin(server: Server, key: str, owner: str | None) -> bool:
    """Without the certificate of the key's `owner`, the issuer is the CA with this key in place of its own."""
    Path("issuer.key").write_text(key)
    Path("issuer.crt").write_text(owner or shell(f"openssl x509 -in {server.ca_file} -signkey issuer.key"))
    shell("""openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout signed.key -out signed.crt \
        -subj /CN=admin/OU=quorid-operator -addext basicConstraints=CA:FALSE -addext extendedKeyUsage=clientAuth \
        -CA issuer.crt -CAkey issuer.key""")
    Path("signed.crt").write_text(Path("signed.crt").read_text() + (owner or ""))
    return accepts(server, server.client_port, Path("signed.crt"), Path("signed.key"))


def accepts(server: Server, port: int, certificate: Path, key: Path) -> bool:
    """Returns whether the port begins HTTP/2 with this client, or rejects its certificate with a TLS alert."""
    with connect(server.host, port, server.ca_file, server.host, (certificate, key)) as connection:
        # The alert may arrive first.
        with contextlib.suppress(OSError):
            connection.sendall(b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n" + bytes.fromhex("000000040000000000"))
        try:
            assert connection.recv(9), "the connection was closed without an alert"
            return True
        except ssl.SSLError as error:
            if "ALERT" not in error.reason:
                raise
            return False


def revoked() -> None:
    """The renewals of a server end with its revocation or removal."""
    cluster = Cluster("--url", URL, "--behind-proxy")
    cluster.grow(2, 3, 4, 5)
    s1, s2, _, s4, s5 = cluster.servers
    expect(
        "an admin certificate signed with the CA key is accepted",
        accepts_admin(s1, (s1.admin / "ca.key").read_text(), None),
        True,
    )
    series = {server: renewals(server) for server in (s2, s4, s5)}
    s1.run("cluster", "revoke", "server", "s4", "--yes")
    s1.run("cluster", "remove", "s5", "--yes")
    s4.kill()
    s5.kill()
    members = cluster.servers[:3]

    def accepted(member: Server) -> list[str]:
        files = {server.name: (Path(f"{server.name}.crt"), server.etc / f"tls/{server.name}.key") for server in series}
        return [name for name in files if accepts(member, member.peer_port, *files[name])]

    assert len(series[s2]) >= 4
    for number, certificate in enumerate(series[s2]):
        network.advance_to(expiry(certificate) - 200 * DAY)
        for server, certificates in series.items():
            Path(f"{server.name}.crt").write_text(certificates[number])
        for member in members:
            renewed(member)
        # The leader retires the renewals shortly after a removal.
        wait_for(lambda: all(accepted(member) == ["s2"] for member in members), "rejected renewals")
        for member in members:
            member.kill()
            member.launch()
        for member in members:
            member.wait_until_ready()
        found = [accepted(member) for member in members]
        expect(f"renewal {number + 1} is accepted only of a member, also after a restart", found, [["s2"]] * 3)


def replaced() -> None:
    """Servers are replaced by ones with the same name, s3 after a revocation. Only the new ones keep their renewals."""
    cluster = Cluster("--url", URL, "--behind-proxy")
    cluster.grow(2, 3)
    s1 = cluster.admin
    series = {}
    for number in (2, 3):
        old = cluster.servers.pop(1)
        series[old.name] = renewals(old)
        old.kill()
        old.folder.rename(f"old-{old.name}")
        if number == 3:
            s1.run("cluster", "revoke", "server", old.name, "--yes")
        cluster.grow(number, replace=old.name)
    # This must not sign renewals for the old keys, or make them valid again.
    s1.run("cert", "manage")
    for number, certificate in enumerate(series["s2"]):
        network.advance_to(expiry(certificate) - 200 * DAY)
        renewed(s1)
        for new in cluster.servers[1:]:
            Path("old.crt").write_text(series[new.name][number])
            Path("new.crt").write_text(renewed(new))
            key = f"etc/tls/{new.name}.key"
            clients = [(Path("old.crt"), Path(f"old-{new.name}/{key}")), (Path("new.crt"), new.folder / key)]
            accepted = [accepts(s1, s1.peer_port, *client) for client in clients]
            expect(f"renewal {number + 1} is accepted only of the new {new.name}", accepted, [False, True])


def renewals(server: Server) -> list[str]:
    """Returns the server's future certificates, in their order."""
    file = server.data / "renewals.pem"
    wait_for(file.exists, str(file))
    current = expiry(renewed(server))
    return sorted((pem for pem in pem_blocks("CERTIFICATE", file.read_text()) if expiry(pem) > current), key=expiry)


def from_backup() -> None:
    """A restore keeps the CA and the public certificate, and locks out the old servers."""
    ca = AcmeCa(shifted=True)
    old = Cluster(*acme_options(ca), ldap=True)
    old.add_user()
    old.grow(2, 3)
    public = old.certificate(ca)
    series = {server: [renewed(server), *renewals(server)] for server in old.servers}
    backup = old.backup()
    for server in old.servers:
        server.kill()
    # The new server has the name and the addresses of the first old one, so the other two find it.
    lost, s2, s3 = old.servers
    old_key = Path(shutil.copy(old.key, "old-key"))
    lost.folder.rename("lost")
    network.dns[DOMAIN] = lost.host
    new = Cluster("--from-backup", backup, "--identity", old_key, ldap=True)
    new.key = old_key
    s1 = new.admin
    expect("the old ca.crt verifies LDAPS", s1.binds(s2.ca_file, s1.host), True)
    expect("HTTPS is back without an order", (new.certificate(ca), ca.count("order")), (public, 1))
    assert s1.logs_in(ca.root)
    assert accepts(s1, s1.client_port, Path("lost/.config/quorid/admin.crt"), Path("lost/.config/quorid/admin.key"))
    before = membership(s1)

    s2.launch()
    s3.launch()
    wait_for(lambda: not s2.is_running() and not s3.is_running(), "the end of the old servers")
    assert "its certificate was revoked" in s1.log.read_text()
    reasons = ["error: this server's certificate was revoked" in server.log.read_text() for server in (s2, s3)]
    expect("old servers with their data stop as revoked", reasons, [True, True])
    s1.run("user", "create", "after-old-data")
    expect("they change no term and no member", membership(s1), before)

    for server in (s2, s3):
        shutil.rmtree(server.data)
        server.log.write_text("")
        server.launch()
    wait_for(lambda: all("waiting" in server.log.read_text() for server in (s2, s3)), "two empty servers")
    addresses = (f"--client-address={s2.host}:{s2.client_port}", f"--peer-address={s2.host}:{s2.peer_port}")
    s1.fails("revoked", "cluster", "add", "s2", *addresses, "--timeout=5s")
    s1.run("user", "create", "after-no-data")
    expect("old servers without data cannot join, and change no term", membership(s1), before)
    s2.kill()
    s3.kill()

    new.grow(4)
    s1.recover_admin(old_key)
    for number in range(3):
        if number:
            network.advance_to(expiry(series[lost][number]) - 200 * DAY)
        renewed(s1)
        Path("new.crt").write_text(renewed(new.servers[1]))
        assert accepts(s1, s1.peer_port, Path("new.crt"), new.servers[1].etc / "tls/s4.key")
        for server, folder in ((lost, Path("lost")), (s2, s2.folder), (s3, s3.folder)):
            Path("old.crt").write_text(series[server][number])
            accepted = accepts(s1, s1.peer_port, Path("old.crt"), folder / f"etc/tls/{server.name}.key")
            expect(f"certificate {number + 1} of the old {server.name} is rejected", accepted, False)


def membership(server: Server) -> tuple[int, list[str]]:
    status = server.run_json("cluster", "status")
    return status["term"], [member["name"] for member in status["servers"]]


SCENARIOS = [recover, revoked, replaced, from_backup]
