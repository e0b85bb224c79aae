//! Command-line options for the Boolean settings of an app, such as `--pkce`. They are generated
//! from the table in `quorid_directory::app_options`.

use clap::{Arg, ArgAction, ArgMatches, Args, Command, Error, FromArgMatches, value_parser};
use quorid_admin::apps::spec::Flags;
use quorid_directory::app_options::{Flag, flags};

/// The flags that were given.
#[derive(Debug, Default)]
pub(super) struct FlagArgs(pub(super) Flags);

impl Args for FlagArgs {
    fn augment_args(command: Command) -> Command {
        command.args(flags().map(|(_, flag)| arg(flag)))
    }

    fn augment_args_for_update(command: Command) -> Command {
        Self::augment_args(command)
    }
}

impl FromArgMatches for FlagArgs {
    fn from_arg_matches(matches: &ArgMatches) -> Result<Self, Error> {
        let mut args = Self::default();
        args.update_from_arg_matches(matches)?;
        Ok(args)
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), Error> {
        for (option, flag) in flags() {
            // A flag that takes no value parses as `false` if it is not given. Skip it then, so
            // that the setting stays unchanged.
            if let Some(&value) = matches.get_one::<bool>(flag.key)
                && (value || flag.takes_value)
            {
                self.0.set(option.attribute, value);
            }
        }
        Ok(())
    }
}

fn arg(flag: &Flag) -> Arg {
    let arg = Arg::new(flag.key)
        .long(flag.key.replace('_', "-"))
        .help(flag.help)
        .help_heading(flag.heading);
    if flag.takes_value {
        arg.value_parser(value_parser!(bool))
            .value_name("BOOL")
            .num_args(0..=1)
            .require_equals(true)
            .default_missing_value("true")
    } else {
        arg.action(ArgAction::SetTrue)
    }
}
