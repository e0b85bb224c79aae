use std::{collections::VecDeque, future::pending};

use quorid_runtime::seams::{BoxFuture, BoxedIo, ConnectionListener};

use super::*;

/// Reaction of a simulated port to a connection attempt.
#[derive(Debug, Clone, Copy)]
enum SimulatedPortBehavior {
    Accept,
    Refuse,
    Reset,
    Silence,
}
use SimulatedPortBehavior::{Accept, Refuse, Reset, Silence};

/// A simulated network with one port, whose reactions to connections the test sets.
struct ScriptedTestNetwork(Mutex<VecDeque<SimulatedPortBehavior>>);

impl Network for ScriptedTestNetwork {
    fn connect<'a>(&'a self, _: &'a str) -> BoxFuture<'a, io::Result<BoxedIo>> {
        let answer = self.0.lock().pop_front();
        Box::pin(async move {
            match answer.expect("it is probed no more often than that") {
                Accept => Ok(Box::new(tokio::io::duplex(1).0) as BoxedIo),
                Refuse => Err(io::ErrorKind::ConnectionRefused.into()),
                Reset => Err(io::ErrorKind::ConnectionReset.into()),
                Silence => pending().await,
            }
        })
    }

    fn bind<'a>(&'a self, _: &'a str) -> BoxFuture<'a, io::Result<Box<dyn ConnectionListener>>> {
        Box::pin(async { Err(io::ErrorKind::Unsupported.into()) })
    }
}

#[tokio::test(start_paused = true)]
async fn only_a_refused_connection_shows_that_the_process_has_ended() {
    for (answers, gone) in [
        (vec![Refuse], true),
        // The ending process closes its connections before its port, so the first connection
        // attempts still succeed.
        (vec![Accept, Accept, Refuse], true),
        (vec![Accept; PAUSES_MS.len()], false),
        (vec![Reset], false),
        // One probe may be lost.
        (vec![Silence, Refuse], true),
        (vec![Silence, Silence], false),
        // If an accepted connection is followed by an unclear result, no further connection is
        // attempted, because another process may listen at the port by then.
        (vec![Accept, Reset], false),
    ] {
        let port = ScriptedTestNetwork(Mutex::new(answers.clone().into()));
        assert_eq!(
            is_gone(&port, "s1:7401", Duration::ZERO).await,
            gone,
            "{answers:?}"
        );
        assert!(port.0.lock().is_empty());
    }
}

#[tokio::test]
async fn connections_that_close_together_cause_one_probe() {
    let ended = Disconnects::default();
    for name in ["s2", "s1", "s2", "s2"] {
        ended.note(name);
    }
    assert_eq!(ended.next().await, "s1");
    assert_eq!(ended.next().await, "s2");
    // Another connection from the same server closes while the port is being probed.
    ended.note("s2");
    assert_eq!(ended.next().await, "s2");
    assert!(ended.names.lock().is_empty());
}
