device-title = Log in on another device
device-lead = Enter the code that your device shows.
device-malformed-code = A code has eight letters and no vowels, such as BCDF-GHJK.
device-unknown-code = No device is waiting for this code. The code may have expired: get a new one on your device.
device-question = Log in to { $app } on another device?
device-caution = Allow this only if you have just started the login yourself, and the device shows this code.
device-address = IP address of the device
# Label of the time at which the device asked.
device-asked = Requested
device-refuse = Deny
device-allowed = The device is logged in
device-allowed-lead = Continue in { $app }. You can close this page.
device-refused = Denied
device-refused-lead = The device was not logged in.
